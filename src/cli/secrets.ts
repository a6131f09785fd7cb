/** Keeps the passwords of a command line out of messages and the process list, also where they stand in a wrong place. */
import { shellQuoted } from '../base/text/shell-quoted.ts'

const HIDDEN = '***'

/** The login of a URL ends at its last `@`. After a path, only a port could precede a colon, as in `s3://bucket/10:00@a`. */
const URL_LOGIN = /(?<=:\/\/)(?:[^/:@]+|[^/:]*:.*)(?=@)/s
/** A comma that no scheme follows may be part of a password. */
const NEXT_URL = /,(?=\s*[\w.-]+:\/\/)/
/** As in `alice:secret@kafka:9092`. Only digits follow the `@` of a subject's version. */
const ADDRESS_LOGIN = /(?<=^|[=,])[^\s/:=,]+:(?!\/\/).*(?=@(?!\d*$))/s
/** Ours is `--secret`. The others are those of other tools, which an error may repeat. */
const SECRET_FLAG = /^--[\w-]*(secret|password|token)(=|$)/
/** The value of one of Kafka's configs that holds a secret. */
const SECRET_CONFIG =
  /(password|secret|secret\.key|jaas\.config|user\.info|keystore\.key|key\.pem|\.token)=(.+)/is

/** Matches each secret of the command line, as messages may spell it. */
let pattern: RegExp | undefined

/** A text without the secrets of the command line. */
export function withoutSecrets(text: string): string {
  return pattern === undefined ? text : text.replace(pattern, HIDDEN)
}

/** Hides the secrets of a command line from now on. Records on stdout stay as they are. */
export function hideSecrets(argv: readonly string[]): void {
  const secrets = argv.flatMap((word, at) => secretsIn(word, argv[at - 1] ?? ''))
  if (secrets.length === 0) return
  pattern = new RegExp(secrets.join('|'), 'g')
  const words = [process.argv0, ...process.execArgv, ...process.argv.slice(1, 2), ...argv]
  process.title = words.map(withoutSecrets).join(' ')
  // With DEBUG set, oclif prints the command line itself.
  const write = process.stderr.write.bind(process.stderr) as (...call: unknown[]) => boolean
  process.stderr.write = (chunk: unknown, ...rest: unknown[]): boolean =>
    write(typeof chunk === 'string' ? withoutSecrets(chunk) : chunk, ...rest)
}

/** @returns regular expressions, which include what stands around a secret, because a short one occurs in other words too */
function secretsIn(word: string, before: string): string[] {
  const logins = word
    .split(NEXT_URL)
    .flatMap((part) => (URL_LOGIN.exec(part) ?? ADDRESS_LOGIN.exec(part))?.[0] ?? [])
  const [, name, config] = SECRET_CONFIG.exec(word) ?? []
  const isValue = SECRET_FLAG.test(before) && !before.includes('=') && word !== ''
  return [
    ...logins.map((login) => `${spellingsOf(login)}(?=@)`),
    // A path of a schema ends at a `#`, and an address in a list at a comma.
    ...logins.flatMap((login) => /^[^:]*:[^#,]+(?=[#,])/.exec(login) ?? []).map(spellingsOf),
    ...(name === undefined || config === undefined
      ? []
      : [`(?<=${literal(name)}=)${spellingsOf(config)}`]),
    ...(isValue ? [`(?<![\\w-])${spellingsOf(word)}(?![\\w-])`] : []),
  ]
}

/** Matches a text as it is, within the quotes of a shell or of JavaScript, and as part of a path. */
function spellingsOf(text: string): string {
  const quoted = shellQuoted(` ${text} `).slice(2, -2)
  const all = [text, quoted, JSON.stringify(text).slice(1, -1), text.replace(/\/+/g, '/')]
  return `(?:${[...new Set(all)].map(literal).join('|')})`
}

/** A message may have broken its line at a blank. */
function literal(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/\s+/g, '\\s+')
}
