/**
 * The everyday flags of a command that has no entry in `EVERYDAY_FLAGS`. The command need not have
 * all of them.
 */
const DEFAULT_EVERYDAY_FLAGS = 'topic partition verbose json'

const BENCH_FLAGS = 'size record-size records-per-batch compression rounds dir json'

/**
 * The everyday flags of each command, which are those that most users need. The key is the
 * command's id, and the names are separated by blanks. `-h` shows only these flags, and `--help`
 * begins with them.
 */
export const EVERYDAY_FLAGS: Readonly<Record<string, string>> = {
  adopt: 'into topic link config json',
  append:
    'key value key-separator empty-as-null header input compression config topic bootstrap-server',
  assign: 'members topic assignor protocol then json',
  bench: 'compare json',
  'bench:open': `state segment-size ${BENCH_FLAGS}`,
  'bench:read': BENCH_FLAGS,
  'bench:stream': `method to ${BENCH_FLAGS}`,
  'bench:verify': BENCH_FLAGS,
  'bench:write': `records payload-file throughput partitions from fsync ${BENCH_FLAGS}`,
  compact: 'config dry-run yes json',
  copy: 'compression topic from-topic partitions where throughput dry-run bootstrap-server json',
  diff: 'cluster topic partition bootstrap-server json',
  dump: 'print-data-log deep-iteration offset until-offset format skip-damaged max-bytes',
  'dump-index': 'type check format',
  erase: 'offset key where topic dry-run yes no-backup json',
  export: 'output format topic offset timestamp where value-decoder resume force bootstrap-server',
  groups: 'group bootstrap-server reset-offsets topic to-earliest to-latest to-offset execute json',
  import: 'format key-column value-column timestamp-column topic dry-run bootstrap-server',
  info: 'topic partition bootstrap-server json',
  metadata: 'topic internal bootstrap-server bootstrap-controller json',
  mirror: 'bootstrap-server topic exclude-topic once keep quiet rate command-config',
  offsets: 'timestamp topic partition bootstrap-server json',
  'partition-of': 'partitions partitioner encoding json',
  read: 'topic offset until-offset timestamp last max-messages follow key where count format',
  recover: 'dry-run from salvage accept-loss yes verbose json',
  redact: 'output secret topic json',
  reindex: 'dry-run config topic verbose json',
  report: 'html force samples topic',
  restore: 'dry-run bootstrap-server topic rename until-timestamp yes',
  retain: 'config now dry-run yes json',
  serve: 'listen advertise topic read-only brokers config-file broker-config',
  stream: 'to offset max-bytes',
  topics: 'topic by internal fast bootstrap-server json',
  transactions: 'all topic partition bootstrap-server abort-hanging execute json',
  truncate: 'to-offset to-epoch to-match before-offset dry-run yes json',
  verify: 'deep topic verbose quiet fail-on bootstrap-server json',
}

/** Returns the names of a command's everyday flags, in the order in which the help shows them. */
export function everydayFlags({
  id,
  flags,
}: {
  readonly id: string
  readonly flags: object
}): string[] {
  // oclif's help passes ids with a blank in place of the colon.
  return (EVERYDAY_FLAGS[id.replaceAll(' ', ':')] ?? DEFAULT_EVERYDAY_FLAGS)
    .split(' ')
    .filter((name) => name in flags)
}
