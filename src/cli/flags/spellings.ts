import { commaList } from '../../text/comma-list.ts'

/**
 * What people type in place of our flags: those of kcat and of Kafka's tools, and obvious guesses. A command's own flag always
 * wins. Otherwise the first row that fits turns the flag into ours, or gives its error a hint.
 */

/** As much of a command as decides which rows fit it. */
export interface SpelledCommand {
  readonly id: string
  readonly flags: Readonly<Record<string, unknown>>
}

interface Row {
  /** The flags as they are typed, with blanks between them. */
  readonly names: string
  /** Ids of commands, or `--name` for all that have this flag, or `*` for all. */
  readonly scope: string
}

export interface Alias extends Row {
  /** Our flag, if the alias always stands for the same one. */
  readonly ours?: string
  /** How the help writes it, if its value is not that of our flag. */
  readonly shown?: string
  readonly hasValue: boolean
  readonly words: (value: string) => readonly string[]
}

interface Hint extends Row {
  readonly hint: string
}

/** A flag with a value that only has another name here. */
function renamed(names: string, ours: string, scope = `--${ours}`): Alias {
  return { names, scope, ours, hasValue: true, words: (value) => [`--${ours}=${value}`] }
}

/** A flag without a value, and our words for it. None are needed where it asks for what the commands do anyway. */
function means(names: string, scope: string, ...words: string[]): Alias {
  return { names, scope, hasValue: false, words: () => words }
}

function hint(names: string, scope: string, text: string): Hint {
  return { names, scope, hint: text }
}

/** kcat's `-o`: an offset, `beginning`, `end`, `-N` for the last N, and `s@` or `e@` before a time. */
function offsetWords(value: string): string[] {
  const [, mark = '', rest = ''] = /^(-|s@|e@)?(.*)$/s.exec(value) ?? []
  const flag = { '-': 'last', 's@': 'timestamp', 'e@': 'until-timestamp' }[mark] ?? 'offset'
  return [`--${flag}=${rest}`]
}

const SPELLINGS: readonly (Alias | Hint)[] = [
  renamed('-b --broker-list --brokers --bootstrap-servers', 'bootstrap-server'),
  renamed('-t', 'topic'),
  renamed('-p', 'partition'),
  renamed('--limit -c', 'max-messages'),
  // The --offset of erase names single records, and no beginning.
  renamed('--from-offset', 'offset', 'read export stream'),
  renamed('--epoch', 'to-epoch'),
  renamed('-o --output', 'html'),
  {
    ...renamed('--port', 'listen'),
    shown: '--port N',
    words: (port) => [`--listen=127.0.0.1:${port}`],
  },
  renamed('-k', 'key', 'append'),
  renamed('-F --consumer.config --producer.config', 'command-config'),
  renamed('--isolation-level', 'isolation'),
  renamed('-r', 'schema-registry'),
  renamed('-z --compression-codec', 'compression'),
  renamed('--override', 'broker-config'),
  renamed('-H', 'header', 'append'),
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
    '-b --bootstrap-server --broker-list',
    '--bootstrap-controller',
    '--bootstrap-controller HOST:PORT names the controllers of a running cluster',
  ),
  hint(
    '-b --bootstrap-server --broker-list --zookeeper',
    '*',
    'this command reads a broker\'s log directory, even while the broker runs; to copy a cluster into a directory, run "kafkats mirror DIR --bootstrap-server HOST:PORT --once"',
  ),
  hint('-p --partition', '--all-topics', '--topic NAME:0,1 chooses partitions of a topic'),
  hint('-p --partition', '--read-only', 'a broker serves all partitions of its log directories'),
  // Some repairs take only one partition.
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
    '-K TEXT splits lines into key and value, --header adds a header, and --compression names the codec',
  ),
  hint(
    '--property --formatter --formatter-property -K -D -Z',
    '--template',
    `--template '%k:%s\\n' chooses what is printed, and --value-decoder decodes values`,
  ),
  hint(
    '-X --consumer-property --command-property',
    '--sasl-user',
    "--command-config FILE takes the properties of Kafka's clients; --tls-ca, --sasl-user and --sasl-password-file also say how to connect",
  ),
  hint(
    '-f -K',
    '--value-as',
    `--format chooses a file format; "kafkats read --template '%k %s\\n'" takes a template`,
  ),
  hint(
    '-s --value-deserializer --key-deserializer',
    '--value-decoder',
    '--value-decoder and --key-decoder decode values and keys',
  ),
  hint(
    '--value-decoder-class --key-decoder-class',
    '*',
    '"kafkats read --value-decoder NAME" decodes values, and --key-decoder keys',
  ),
  hint(
    '-G --group',
    '--offset',
    'this command joins no group and commits nothing; --offset says where to begin, and "kafkats groups" shows the offsets of groups',
  ),
  hint(
    '--timeout-ms',
    '--offset',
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
  // These are no flags of Kafka's tools, but what people try who know other command lines.
  hint(
    '--num --head --tail',
    '--max-records',
    '--max-records N, or -n N, takes the first N records, and --last N the last',
  ),
  hint(
    '--since --from --start --after',
    '--until-timestamp',
    '--timestamp TIME begins at a time, such as 2026-01-31T12:00 or "1h ago", and --offset N at an offset',
  ),
  hint(
    '--until --to --end --before',
    '--until-timestamp',
    '--until-timestamp TIME ends at a time, and --until-offset N at an offset',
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
]

function fits({ names, scope }: Row, name: string, { id, flags }: SpelledCommand): boolean {
  if (!names.split(' ').includes(name)) return false
  return scope.startsWith('--')
    ? scope.slice(2) in flags
    : scope === '*' || scope.split(' ').includes(id)
}

/** What a flag such as `-t` or `--limit` stands for in a command that has no flag of that name. */
export function findAlias(name: string, command: SpelledCommand): Alias | undefined {
  return SPELLINGS.filter((row) => 'words' in row).find((row) => fits(row, name, command))
}

/** What to use in place of a flag that the command refuses. */
export function findHint(name: string, command: SpelledCommand): string | undefined {
  return SPELLINGS.filter((row) => 'hint' in row).find((row) => fits(row, name, command))?.hint
}

/** The aliases that the help names for a flag: the first of each row. */
export function aliasesOf(flag: string, command: SpelledCommand): string[] {
  return SPELLINGS.flatMap((row) => {
    const [name = ''] = row.names.split(' ')
    return 'words' in row && row.ours === flag && fits(row, name, command)
      ? [row.shown ?? name]
      : []
  })
}
