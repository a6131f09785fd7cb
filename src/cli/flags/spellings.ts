/**
 * The table of flags that people type in place of ours: those of kcat and of Kafka's tools, and
 * obvious guesses. A row is either an alias, which is rewritten into our own flags before parsing
 * (cli/flags/parser-words.ts), or a hint for the error about the unknown flag
 * (cli/flags/usage-hint.ts). A command's own flag always wins, and otherwise the first matching row
 * applies.
 */
import { commaList } from '../../base/text/comma-list.ts'

/**
 * The parts of a command's definition that decide which rows apply to it: its id, and its flags by
 * name.
 */
export interface SpelledCommand {
  readonly id: string
  readonly flags: Readonly<Record<string, unknown>>
}

interface Row {
  /** The flags as the user types them, separated by blanks. */
  readonly names: string
  /**
   * The commands to which the row applies: their ids separated by blanks, or `--name` for all
   * commands that have that flag, or `*` for all.
   */
  readonly scope: string
}

export interface Alias extends Row {
  /** The name of our flag, without dashes, if the alias always stands for the same one. */
  readonly ours?: string
  /** The form in which the help shows the alias, if its value differs from that of our flag. */
  readonly helpLabel?: string
  readonly hasValue: boolean
  /** Returns our words that replace the alias and its value. */
  readonly words: (value: string) => readonly string[]
}

interface Hint extends Row {
  readonly hint: string
}

/**
 * Returns an alias for a flag with a value that only has another name here. By default it applies
 * to all commands that have our flag.
 */
function renamed(names: string, ours: string, scope = `--${ours}`): Alias {
  return { names, scope, ours, hasValue: true, words: (value) => [`--${ours}=${value}`] }
}

/**
 * Returns an alias for a flag without a value, which is replaced by `words`. There are no words if
 * the flag asks for our default behaviour.
 */
function means(names: string, scope: string, ...words: string[]): Alias {
  return { names, scope, hasValue: false, words: () => words }
}

/**
 * Returns a row that only adds `text` to the error. A scope such as `--offset` does not name the
 * replacement: it selects the commands that have that flag.
 */
function hint(names: string, scope: string, text: string): Hint {
  return { names, scope, hint: text }
}

/**
 * Translates the value of kcat's `-o`: an offset, `beginning`, `end`, `-N` for the last N records,
 * `s@TIME` for a start and `e@TIME` for an end.
 */
function offsetWords(value: string): string[] {
  const [, mark = '', rest = ''] = /^(-|s@|e@)?(.*)$/s.exec(value) ?? []
  const flag = { '-': 'last', 's@': 'timestamp', 'e@': 'until-timestamp' }[mark] ?? 'offset'
  return [`--${flag}=${rest}`]
}

const DESTINATIONS = '-o --output --out --to --into --dest --destination'

const FIELD_FLAGS = '--key-field --value-field --timestamp-field --key-path'

const BENCHES = 'bench bench:write bench:read bench:open bench:verify bench:stream'
/** The commands that neither read Kafka's files nor ask a cluster. */
const WITHOUT_SOURCE = 'assign partition-of version help'
const SOURCE_FLAGS =
  '-b --bootstrap-server --broker-list --zookeeper -t --topic -p --partition --files --file'

const SPELLINGS: readonly (Alias | Hint)[] = [
  renamed('-b --broker-list --brokers --bootstrap-servers', 'bootstrap-server'),
  renamed('-t', 'topic'),
  renamed('--include --whitelist', 'topic', 'read export'),
  renamed('-p', 'partition'),
  renamed('--limit -c', 'max-messages'),
  // erase is left out, because its --offset names single records and not a start.
  renamed('--from-offset', 'offset', 'read export stream dump'),
  renamed('--epoch', 'to-epoch'),
  renamed('-o --output', 'html'),
  {
    ...renamed('--port', 'listen'),
    helpLabel: '--port N',
    words: (port) => [`--listen=127.0.0.1:${port}`],
  },
  renamed('-k', 'key', 'append'),
  renamed('-F --consumer.config --producer.config', 'command-config'),
  renamed('--isolation-level', 'isolation'),
  renamed('-r', 'schema-registry'),
  renamed('-z --compression-codec', 'compression'),
  renamed('--override', 'broker-config'),
  renamed('-H', 'header', 'append bench:write'),
  { names: '-o', scope: 'read', hasValue: true, words: offsetWords },
  {
    names: '--files',
    scope: 'read export dump dump-index verify',
    hasValue: true,
    words: commaList,
  },
  means('--from-beginning -C -e -q -u', 'read export'),
  means('-P -l -q', 'append import'),
  means('--list --describe --all-groups', 'topics groups'),
  means('--json -J', 'read dump dump-index', '--format=ndjson'),
  means('-J', 'export', '--format=ndjson'),
  means('--index-sanity-check --verify-index-only', 'dump-index', '--check'),
  means('--deep-iteration', 'verify', '--deep'),
  means('--offsets-decoder', 'dump read', '--decoder=offsets'),
  means('--transaction-log-decoder', 'dump read', '--decoder=transactions'),
  means('--cluster-metadata-decoder', 'dump read', '--decoder=metadata'),
  means('--share-group-state-decoder', 'dump read', '--decoder=share-groups'),
  means('--remote-log-metadata-decoder', 'dump read', '--decoder=remote-metadata'),

  hint(
    '-t --topic -p --partition --files --file',
    '--throughput',
    'this command measures the local engine, and uses no cluster; "kafkats bench write data/orders-0" replays the records of a partition, --records N sets how many are written, and --throughput N their rate',
  ),
  hint(
    `${SOURCE_FLAGS} --producer-props --producer.config`,
    '--records',
    'this command measures the local engine on a log of its own, and uses no cluster; --records N sets how many records that has',
  ),
  hint(
    SOURCE_FLAGS,
    BENCHES,
    'the benchmarks measure the local engine on a log of their own, and use no cluster',
  ),
  hint(
    `${SOURCE_FLAGS} --dir --directory --path --log-dir --log-dirs --data-dir`,
    WITHOUT_SOURCE,
    'this command reads no log and asks no cluster',
  ),
  hint('--zookeeper', '--bootstrap-server', '--bootstrap-server HOST:PORT names a running cluster'),
  hint(
    '-b --bootstrap-server --broker-list --zookeeper',
    'truncate compact retain erase recover reindex',
    'this command changes the files of a stopped broker, and cannot change a running cluster',
  ),
  hint('-p --partition', 'mirror restore', '--topic NAME chooses a topic with all its partitions'),
  hint(
    '-b --bootstrap-server --broker-list',
    '--bootstrap-controller',
    '--bootstrap-controller HOST:PORT names the controllers of a running cluster',
  ),
  hint(
    '-b --bootstrap-server --broker-list --zookeeper',
    '*',
    'this command reads a broker\'s log directory, even while the broker runs; to copy a cluster into a directory, run "kafkats mirror DIR --bootstrap-server HOST:PORT --once --keep 30d"',
  ),
  hint('-p --partition', '--all-topics', '--topic NAME:0,1 chooses partitions of a topic'),
  hint('-p --partition', '--read-only', 'a broker serves all partitions of its log directories'),
  // The scope --yes stands for the repairs, some of which take only one partition.
  hint(
    '-t --topic -p --partition',
    '--yes',
    'name the directory of a partition, such as data/orders-0',
  ),
  hint(
    '-t --topic -p --partition',
    '*',
    'name the directories of its partitions, such as data/orders-*',
  ),
  hint(
    '--property --producer-property --reader-property',
    '--key-separator',
    '-K TEXT splits lines into key and value, --null-marker TEXT names the text of a null, --header adds a header, and --compression names the codec',
  ),
  hint(
    '--property --formatter --formatter-property -K -D -O',
    '--template',
    `--template '%k:%s\\n' chooses what is printed, and --value-decoder decodes values`,
  ),
  hint(
    '-X --consumer-property --command-property',
    '--tls',
    "--command-config FILE takes the properties of Kafka's clients; --tls-ca, --sasl-user and --sasl-password-file also say how to connect",
  ),
  hint(
    '-f -K',
    '--value-as',
    `--format chooses a file format; "kafkats read --template '%k %s\\n'" takes a template`,
  ),
  hint(
    '-s --value-deserializer --key-deserializer --value-decoder-class --key-decoder-class',
    '--value-decoder',
    '--value-decoder and --key-decoder decode values and keys',
  ),
  hint(
    '--value-decoder-class --key-decoder-class',
    '*',
    '"kafkats read --value-decoder NAME" decodes values, and --key-decoder keys',
  ),
  hint(
    '-G',
    'read',
    'this command joins no group and commits nothing; --group ID --topic NAME begins at the offsets that a group has committed',
  ),
  hint(
    '-G --group',
    '--offset',
    'this command joins no group and commits nothing; --offset says where to begin, and "kafkats groups" shows the offsets of groups',
  ),
  hint(
    '--timeout-ms',
    '--max-messages',
    'this command ends at the end of the log by itself; --max-messages N ends it sooner',
  ),
  hint('--include --whitelist', '--topic', '--topic NAME chooses a topic'),
  hint(
    '-c --max-messages --limit',
    '--max-bytes',
    '--max-bytes SIZE limits what is read; "kafkats read --max-messages N" counts records',
  ),
  hint(
    '-L',
    '*',
    '"kafkats topics DIR" lists topics, and "kafkats metadata DIR" brokers and leaders',
  ),
  hint(
    '-Q --time',
    '*',
    '"kafkats offsets DIR" shows the first and last offsets, and with --timestamp TIME the offset of a time',
  ),
  hint(
    '-C --from-beginning',
    '*',
    '"kafkats read" prints records, from the beginning unless --offset is given',
  ),
  hint('-P', '*', '"kafkats append" writes records'),
  hint(
    '--index-sanity-check --verify-index-only',
    '*',
    '"kafkats dump-index --check" checks indexes against their log',
  ),
  hint(
    '--members --state --offsets --verbose',
    '--group',
    '--group ID shows the state, members and offsets of a group',
  ),
  hint('--files', '*', 'give the paths as arguments, without a flag'),
  // The following flags are not those of Kafka's tools, but guesses by users of other command
  // lines.
  hint(
    '--num --head --tail',
    '--max-records',
    '--max-records N, or -n N, takes the first N records, and --last N the last',
  ),
  hint(
    '--since --from --start --after --from-timestamp --start-offset',
    'read export dump',
    '--timestamp TIME begins at a time, such as 2026-01-31T12:00 or "1h ago", and --offset N at an offset',
  ),
  hint(
    '--until --to --end --before --to-offset --end-offset --to-timestamp',
    'read export dump',
    '--until-timestamp TIME ends before a time, and --until-offset N before an offset',
  ),
  hint('--since', '--to-datetime', '--reset-offsets --to-datetime TIME moves a group to a time'),
  hint(
    '--since',
    '*',
    '"kafkats read --timestamp TIME" begins at a time, and "kafkats offsets --timestamp TIME" finds its offset',
  ),
  hint('--limit', '*', '"kafkats read --max-records N" prints the first N records'),
  hint(
    '--leader-epoch',
    '--to-epoch',
    '--to-epoch N keeps the records up to the end of leader epoch N',
  ),
  hint(
    '--epoch',
    '--leader-epoch',
    '--leader-epoch N sets the epoch of the leader, and --producer-epoch N that of the producer',
  ),
  hint(
    '--epoch --leader-epoch',
    '*',
    '"kafkats epochs DIR" shows the offsets of each leader epoch',
  ),
  hint(
    '--format',
    '--input',
    '--input names the format of the records, such as ndjson, and --json prints the result as JSON',
  ),
  hint('--format', '--json', '--json prints the result as JSON'),
  hint(
    '-Z',
    'read',
    'a null is ∅ in the text, null with --json, and has the length -1 in %K and %S of a template',
  ),
  hint(
    '--from-offset --to-offset --until-offset',
    'erase',
    '--offset N-M names a range with both its ends',
  ),
  hint(
    '--from --start --after --until --to --end --before --older-than',
    'erase',
    '--timestamp TIME and --until-timestamp TIME select by time, such as "7d ago", and --offset N-M by offset',
  ),
  hint(
    '--offset --from-offset --until-offset --to --after --before',
    'truncate',
    '--to-offset N removes everything from offset N on, and --before-offset N everything below it',
  ),
  hint(
    '--older-than --timestamp --to-timestamp',
    'truncate',
    '"kafkats offsets DIR --timestamp TIME" finds the offset for --before-offset or --to-offset; TIME may be "7d ago"',
  ),
  hint(
    '--older-than --retention --retention-ms --retention-bytes',
    'retain',
    '--config retention.ms=MS removes segments by age, and --config retention.bytes=BYTES by size',
  ),
  hint(
    '--older-than --until --before',
    '--until-timestamp',
    '--until-timestamp "7d ago" selects older records',
  ),
  hint('--older-than', '*', '"kafkats retain DIR --config retention.ms=MS" removes old segments'),
  hint(
    '--regex',
    'read export',
    '--value-regex and --key-regex search for text, and --topic takes an expression for topics',
  ),
  hint(
    '--grep --search --filter --match --regex --value',
    '--value-regex',
    '--value-regex and --key-regex search for text, and --where compares fields of JSON',
  ),
  hint('--grep --search --filter', '*', '"kafkats read DIR --value-regex TEXT" searches records'),
  hint(
    '--compression-level',
    'append import',
    '--config compression.zstd.level=N or compression.gzip.level=N sets the level in a local log',
  ),
  hint('--rate', '--throughput', '--throughput N limits the records per second'),
  hint('--segment-bytes', 'bench:open', '--segment-size SIZE sets the size of segments'),
  hint(
    '--segment-bytes --segment-size --roll',
    '--config',
    '--config segment.bytes=BYTES sets the size at which a segment rolls',
  ),
  hint(
    '--fix --repair',
    'verify dump-index info',
    '"kafkats recover DIR" repairs a log, and "kafkats reindex DIR" rebuilds its indexes; both take --dry-run',
  ),
  hint('--force -f', '--yes', '--yes does the work without asking, and --dry-run shows it first'),
  hint(
    '--force --yes -y',
    'reindex import',
    'this command asks no question; --dry-run shows what it would do',
  ),
  hint(
    '--dry-run',
    'append',
    '"kafkats import DIR FILE --dry-run" checks CSV or JSON without appending; try other input on a new directory',
  ),
  hint(
    '--message -m --data -v',
    'append',
    '--value TEXT appends one record, and --key TEXT gives it a key',
  ),
  hint(
    '--tombstone --null --delete',
    'append',
    "--key KEY --value '' -Z appends a tombstone, and --null-marker TEXT names the text of a null",
  ),
  hint(
    `${FIELD_FLAGS} --key-column --value-column --timestamp-column --timestamp-unit`,
    'append',
    '"kafkats import DIR FILE" takes fields of JSON or CSV with --key-column NAME, --value-column NAME and --timestamp-column NAME',
  ),
  hint('--file -f', 'append import', 'give the file as the last argument, after the directory'),
  hint('--input', 'import', '--format names the format of the file, such as csv'),
  hint(
    `--key --value --timestamp ${FIELD_FLAGS}`,
    'import',
    '--key-column, --value-column and --timestamp-column name columns; "kafkats append --key K --value V" writes one record',
  ),
  hint(
    '--duration --seconds --count --messages --num-records -n',
    '--records',
    '--records N or --size SIZE sets the length of a round, and --rounds N their number',
  ),
  hint(
    '--duration --seconds --count --records -n',
    '--rounds',
    '--size SIZE sets the length of a round, and --rounds N their number',
  ),
  hint(
    '--batch-size',
    '--rounds',
    '--records-per-batch N and --record-size SIZE set the size of a batch',
  ),
  hint(DESTINATIONS, '--output', '--output, or -o, names where to write'),
  hint(DESTINATIONS, 'report', '--html FILE, or -o FILE, names the page'),
  hint(DESTINATIONS, 'adopt', '--into ROOT names the log directory to copy into'),
  hint(
    DESTINATIONS,
    'recover',
    '--salvage DIR copies the valid batches there, and leaves the log as it is',
  ),
  hint(DESTINATIONS, 'stream', '--to names a socket, and "--to - > FILE" writes a file'),
  hint(
    DESTINATIONS,
    'copy',
    'the destination is the last argument: "kafkats copy SOURCE DESTINATION"',
  ),
  hint(DESTINATIONS, 'append import mirror', 'the directory to write to is the first argument'),
  hint(
    '--output --out --csv',
    'read',
    '"kafkats export PATH -o FILE" writes CSV, TSV, JSON or Parquet',
  ),
  hint('-o --output --out', '*', 'this command prints on stdout; "> FILE" saves that'),
  hint('--host --bind', 'serve', '--listen HOST:PORT sets the address'),
  hint(
    '--host --port',
    '--bootstrap-server',
    '--bootstrap-server HOST:PORT names a running cluster',
  ),
  hint(
    '--directory --path --log-dir --log-dirs --data-dir',
    '--dir',
    '--dir DIR names where the benchmark writes',
  ),
  hint(
    '--dir --directory --path --file --log-dir --log-dirs --data-dir',
    '*',
    'give paths as arguments, without a flag',
  ),
  hint('-v', '--verbose', '--verbose prints more, and "kafkats version" the version'),
  hint('-v --verbose', 'dump', '--print-data-log prints the records too'),
  hint('-v --verbose', 'read', '--json prints all fields of each record'),
  hint('-v --verbose', '--json', '--json prints all details'),
  hint('-v -V --version', '*', '"kafkats version" prints the version'),
  // The following rows are for values that a flag does not accept.
  hint(
    '--format=json --format=jsonl --format=jsonlines --format=json-lines',
    'verify',
    '--format ndjson is JSON with one object per line, and --json prints the result as one document',
  ),
  hint(
    '--format=json --format=jsonl --format=jsonlines --format=json-lines',
    '*',
    '--format ndjson is JSON with one object per line',
  ),
  hint(
    '--input=json --input=jsonl --input=jsonlines --input=json-lines',
    '*',
    '--input ndjson is JSON with one object per line',
  ),
  hint(
    '--format=csv --format=tsv --format=parquet',
    'read dump',
    '"kafkats export" writes this format, and takes the filters of read',
  ),
  hint(
    '--input=csv --input=tsv --input=parquet',
    'append',
    '"kafkats import DIR FILE" reads this format',
  ),
]

/**
 * Other names that people try for our commands, by the id of ours. The error for such a name
 * suggests our command.
 */
export const COMMAND_SYNONYMS: Readonly<Record<string, readonly string[]>> = {
  read: ['consume', 'cat', 'head', 'tail', 'get', 'grep', 'search', 'find'],
  append: ['produce', 'write', 'put', 'send', 'create', 'init'],
  bench: ['benchmark', 'perf'],
  'bench:write': ['bench append', 'bench produce'],
  'bench:read': ['bench consume', 'bench fetch'],
  verify: ['check', 'fsck', 'validate'],
  recover: ['repair', 'fix'],
  restore: ['undo', 'rollback'],
  topics: ['ls', 'list'],
  info: ['describe', 'inspect', 'show', 'status'],
  groups: ['lag', 'consumer-groups'],
  dump: ['dump-log'],
  'dump-index': ['index', 'indexes'],
  serve: ['start', 'broker'],
  copy: ['cp'],
  mirror: ['backup', 'back-up'],
}

function fits({ names, scope }: Row, name: string, { id, flags }: SpelledCommand): boolean {
  if (!names.split(' ').includes(name)) return false
  return scope.startsWith('--')
    ? scope.slice(2) in flags
    : scope === '*' || scope.split(' ').includes(id)
}

/**
 * Returns the alias for a flag such as `-t` or `--limit` that the command does not have itself, or
 * undefined if there is none.
 */
export function findAlias(name: string, command: SpelledCommand): Alias | undefined {
  return SPELLINGS.filter((row) => 'words' in row).find((row) => fits(row, name, command))
}

/**
 * Returns the hint for a flag that the command refuses, which says what to use instead, or
 * undefined if there is none.
 */
export function findHint(name: string, command: SpelledCommand): string | undefined {
  return SPELLINGS.filter((row) => 'hint' in row).find((row) => fits(row, name, command))?.hint
}

/**
 * Returns the aliases that the help lists for one of our flags, which is the first name of each
 * matching row.
 */
export function aliasesOf(flag: string, command: SpelledCommand): string[] {
  return SPELLINGS.flatMap((row) => {
    const [name = ''] = row.names.split(' ')
    return 'words' in row && row.ours === flag && fits(row, name, command)
      ? [row.helpLabel ?? name]
      : []
  })
}
