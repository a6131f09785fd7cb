import { commaList } from '../../text/comma-list.ts'

/**
 * The flags of kcat and of Kafka's tools. A command takes one if it has no flag of that name and has a flag with the same meaning.
 * Otherwise the error for the unknown flag gets a hint that names ours.
 */

/** A flag of another tool. */
export interface ForeignFlag {
  readonly names: readonly string[]
  /** The commands that take it. */
  readonly commands?: readonly string[]
  /** Or: the flag of ours that a command must have to take it. */
  readonly needs?: string
  readonly hasValue?: boolean
  /** Our words for it. */
  readonly words: (value: string) => readonly string[]
}

const READERS = ['read', 'export']
const WRITERS = ['append', 'import']

/** A flag with a value that only has another name here. */
function renamed(ours: string, ...names: string[]): ForeignFlag {
  return { names, needs: ours, hasValue: true, words: (value) => [`--${ours}=${value}`] }
}

/** A flag without a value, and our words for it. None are needed where it asks for what the commands do anyway. */
function means(names: string[], commands: string[], ...words: string[]): ForeignFlag {
  return { names, commands, words: () => words }
}

/** kcat's `-o`: an offset, `beginning`, `end`, `-N` for the last N, and `s@` or `e@` before a time. */
function offsetWords(value: string): string[] {
  const [, mark = '', rest = ''] = /^(-|s@|e@)?(.*)$/s.exec(value) ?? []
  const flag = { '-': 'last', 's@': 'timestamp', 'e@': 'until-timestamp' }[mark] ?? 'offset'
  return [`--${flag}=${rest}`]
}

export const FOREIGN_FLAGS: readonly ForeignFlag[] = [
  renamed('bootstrap-server', '-b', '--broker-list', '--brokers', '--bootstrap-servers'),
  renamed('topic', '-t'),
  renamed('partition', '-p'),
  renamed('max-messages', '-c'),
  renamed('command-config', '-F', '--consumer.config', '--producer.config'),
  renamed('isolation', '--isolation-level'),
  renamed('schema-registry', '-r'),
  renamed('compression', '-z', '--compression-codec'),
  renamed('broker-config', '--override'),
  { names: ['-o'], commands: ['read'], hasValue: true, words: offsetWords },
  { names: ['-H'], commands: ['append'], hasValue: true, words: (text) => [`--header=${text}`] },
  {
    names: ['--files'],
    commands: [...READERS, 'dump', 'dump-index', 'verify'],
    hasValue: true,
    words: commaList,
  },
  means(['--from-beginning', '-C', '-e', '-q', '-u'], READERS),
  means(['-P', '-l', '-q'], WRITERS),
  means(['--list', '--describe', '--all-groups'], ['topics', 'groups']),
  means(['--json', '-J'], ['read', 'dump', 'dump-index'], '--format=ndjson'),
  means(['-J'], ['export'], '--format=ndjson'),
  means(['--index-sanity-check', '--verify-index-only'], ['dump-index'], '--check'),
  means(['--deep-iteration'], ['verify'], '--deep'),
  means(['--offsets-decoder'], ['dump', 'read'], '--decoder=offsets'),
  means(['--transaction-log-decoder'], ['dump', 'read'], '--decoder=transactions'),
  means(['--cluster-metadata-decoder'], ['dump', 'read'], '--decoder=metadata'),
  means(['--share-group-state-decoder'], ['dump', 'read'], '--decoder=share-groups'),
  means(['--remote-log-metadata-decoder'], ['dump', 'read'], '--decoder=remote-metadata'),
]

/** Each row has the names of foreign flags, the flag that a command must have for the hint to be true, and the hint. */
const HINTS: readonly (readonly [names: string, needs: string | undefined, hint: string])[] = [
  [
    '-b --bootstrap-server --broker-list',
    'bootstrap-controller',
    '--bootstrap-controller HOST:PORT names the controllers of a running cluster',
  ],
  [
    '-b --bootstrap-server --broker-list --zookeeper',
    undefined,
    'this command reads a broker\'s log directory, even while the broker runs; to copy a cluster into a directory, run "kafkats mirror DIR --bootstrap-server HOST:PORT --once"',
  ],
  ['-p --partition', 'all-topics', '--topic NAME:0,1 chooses partitions of a topic'],
  ['-p --partition', 'read-only', 'a broker serves all partitions of its log directories'],
  // Some repairs take only one partition.
  ['-t --topic -p --partition', 'yes', 'name the directory of a partition, such as data/orders-0'],
  [
    '-t --topic -p --partition',
    undefined,
    'name the directories of its partitions, such as data/orders-*',
  ],
  [
    '--property --producer-property --reader-property',
    'key-separator',
    '-K TEXT splits lines into key and value, --header adds a header, and --compression names the codec',
  ],
  [
    '--property --formatter --formatter-property -K -D -Z',
    'template',
    `--template '%k:%s\\n' chooses what is printed, and --value-decoder decodes values`,
  ],
  [
    '-X --consumer-property --command-property',
    'sasl-user',
    "--command-config FILE takes the properties of Kafka's clients; --tls-ca, --sasl-user and --sasl-password-file also say how to connect",
  ],
  [
    '-f -K',
    'value-as',
    `--format chooses a file format; "kafkats read --template '%k %s\\n'" takes a template`,
  ],
  [
    '-s --value-deserializer --key-deserializer',
    'value-decoder',
    '--value-decoder and --key-decoder decode values and keys',
  ],
  [
    '--value-decoder-class --key-decoder-class',
    undefined,
    '"kafkats read --value-decoder NAME" decodes values, and --key-decoder keys',
  ],
  [
    '-G --group',
    'offset',
    'this command joins no group and commits nothing; --offset says where to begin, and "kafkats groups" shows the offsets of groups',
  ],
  [
    '--timeout-ms',
    'offset',
    'this command ends at the end of the log by itself; --max-messages N ends it sooner',
  ],
  ['--include --whitelist', 'topic', '--topic NAME chooses a topic'],
  ['-k', 'key-separator', '-K TEXT splits each line into key and value'],
  [
    '-c --max-messages --limit',
    'max-bytes',
    '--max-bytes SIZE limits what is read; "kafkats read --max-messages N" counts records',
  ],
  [
    '-L',
    undefined,
    '"kafkats topics DIR" lists topics, and "kafkats metadata DIR" brokers and leaders',
  ],
  [
    '-Q --time',
    undefined,
    '"kafkats offsets DIR" shows the first and last offsets, and with --timestamp TIME the offset of a time',
  ],
  [
    '-C --from-beginning',
    undefined,
    '"kafkats read" prints records, from the beginning unless --offset is given',
  ],
  ['-P', undefined, '"kafkats append" writes records'],
  [
    '--index-sanity-check --verify-index-only',
    undefined,
    '"kafkats dump-index --check" checks indexes against their log',
  ],
  [
    '--members --state --offsets --verbose',
    'group',
    '--group ID shows the state, members and offsets of a group',
  ],
  ['--files', undefined, 'give the paths as arguments, without a flag'],
  // These are no flags of Kafka's tools, but what people try who know other command lines.
  [
    '--limit --num --head --tail',
    'max-records',
    '--max-records N, or -n N, takes the first N records, and --last N the last',
  ],
  [
    '--since --from --start --after',
    'until-timestamp',
    '--timestamp TIME begins at a time, such as 2026-01-31T12:00 or "1h ago", and --offset N at an offset',
  ],
  [
    '--until --to --end --before',
    'until-timestamp',
    '--until-timestamp TIME ends at a time, and --until-offset N at an offset',
  ],
  ['--since', 'to-datetime', '--reset-offsets --to-datetime TIME moves a group to a time'],
  [
    '--since',
    undefined,
    '"kafkats read --timestamp TIME" begins at a time, and "kafkats offsets --timestamp TIME" finds its offset',
  ],
  ['--limit', undefined, '"kafkats read --max-records N" prints the first N records'],
  [
    '--epoch --leader-epoch',
    'to-epoch',
    '--to-epoch N keeps the records up to the end of leader epoch N',
  ],
  [
    '--epoch',
    'leader-epoch',
    '--leader-epoch N sets the epoch of the leader, and --producer-epoch N that of the producer',
  ],
  [
    '--epoch --leader-epoch',
    undefined,
    '"kafkats epochs DIR" shows the offsets of each leader epoch',
  ],
  [
    '--format',
    'input',
    '--input names the format of the records, such as ndjson, and --json prints the result as JSON',
  ],
  ['--format', 'json', '--json prints the result as JSON'],
]

/** What to use in place of a flag of another tool; undefined for a flag that is none of theirs. */
export function foreignFlagHint(typed: string, flags: readonly string[]): string | undefined {
  const name = typed.startsWith('--') ? typed.replace(/=.*/s, '') : typed.slice(0, 2)
  return HINTS.find(
    ([names, needs]) =>
      names.split(' ').includes(name) && (needs === undefined || flags.includes(needs)),
  )?.[2]
}
