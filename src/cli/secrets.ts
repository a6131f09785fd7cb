/**
 * Keeps the passwords and other secrets of a command line out of messages and out of the process
 * list, even if the user has put them in a wrong place. `hideSecrets` finds them once at the start,
 * and `withoutSecrets` replaces them in a text.
 */
import { shellQuoted } from '../base/text/shell-quoted.ts'

const HIDDEN = '***'

/**
 * Matches the login of a URL, which ends at the last `@`. If a slash comes before the first colon,
 * that colon is part of a path and there is no login, as in `s3://bucket/10:00@a`.
 */
const URL_LOGIN = /(?<=:\/\/)(?:[^/:@]+|[^/:]*:.*)(?=@)/s
/**
 * Matches a comma between two URLs of a list. A comma that no scheme follows may be part of a
 * password.
 */
const NEXT_URL = /,(?=\s*[\w.-]+:\/\/)/
/**
 * Matches the login of an address without a scheme, as in `alice:secret@kafka:9092`. An `@` that
 * only digits follow is not matched, because it gives the version of a schema's subject.
 */
const ADDRESS_LOGIN = /(?<=^|[=,])[^\s/:=,]+:(?!\/\/).*(?=@(?!\d*$))/s
/**
 * Matches a flag whose value is a secret. Only `--secret` is ours. The others are flags of other
 * tools, which an error message may repeat.
 */
const SECRET_FLAG = /^--[\w-]*(secret|password|token)(=|$)/
/**
 * Matches `name=value` for one of Kafka's configs that holds a secret, and captures the end of the
 * name and the value.
 */
const SECRET_CONFIG =
  /(password|secret|secret\.key|jaas\.config|user\.info|keystore\.key|key\.pem|\.token)=(.+)/is

/**
 * Matches each secret of the command line in every form that a message may have it. It is undefined
 * if there are no secrets.
 */
let pattern: RegExp | undefined

/** Returns the text with each secret of the command line replaced by `***`. */
export function withoutSecrets(text: string): string {
  return pattern === undefined ? text : text.replace(pattern, HIDDEN)
}

/**
 * Finds the secrets of a command line, and from then on hides them in the process title, on stderr
 * and in {@link withoutSecrets}. Records on stdout are not changed.
 */
export function hideSecrets(argv: readonly string[]): void {
  const secrets = argv.flatMap((word, at) => secretsIn(word, argv[at - 1] ?? ''))
  if (secrets.length === 0) return
  pattern = new RegExp(secrets.join('|'), 'g')
  const words = [process.argv0, ...process.execArgv, ...process.argv.slice(1, 2), ...argv]
  process.title = words.map(withoutSecrets).join(' ')
  // All text on stderr is filtered, because oclif prints the command line itself if DEBUG is set.
  const write = process.stderr.write.bind(process.stderr) as (...call: unknown[]) => boolean
  process.stderr.write = (chunk: unknown, ...rest: unknown[]): boolean =>
    write(typeof chunk === 'string' ? withoutSecrets(chunk) : chunk, ...rest)
}

/**
 * Returns the sources of regular expressions that match the secrets in one word of the command
 * line. They also test the text around a secret, because a short secret may occur inside other
 * words.
 * @param before the preceding word, which may be the flag whose value this word is
 */
function secretsIn(word: string, before: string): string[] {
  const logins = word
    .split(NEXT_URL)
    .flatMap((part) => (URL_LOGIN.exec(part) ?? ADDRESS_LOGIN.exec(part))?.[0] ?? [])
  const [, name, config] = SECRET_CONFIG.exec(word) ?? []
  const isValue = SECRET_FLAG.test(before) && !before.includes('=') && word !== ''
  return [
    ...logins.map((login) => `${spellingsOf(login)}(?=@)`),
    // A message may contain only the start of a login, because a schema's path is cut at a `#`, and
    // a list of addresses is split at commas.
    ...logins.flatMap((login) => /^[^:]*:[^#,]+(?=[#,])/.exec(login) ?? []).map(spellingsOf),
    ...(name === undefined || config === undefined
      ? []
      : [`(?<=${literal(name)}=)${spellingsOf(config)}`]),
    ...(isValue ? [`(?<![\\w-])${spellingsOf(word)}(?![\\w-])`] : []),
  ]
}

/**
 * Returns a pattern that matches a text as it is, as escaped inside the quotes of a shell or of
 * JavaScript, and with its slashes collapsed as in a path.
 */
function spellingsOf(text: string): string {
  const quoted = shellQuoted(` ${text} `).slice(2, -2)
  const all = [text, quoted, JSON.stringify(text).slice(1, -1), text.replace(/\/+/g, '/')]
  return `(?:${[...new Set(all)].map(literal).join('|')})`
}

/**
 * Escapes a text for a regular expression. A blank matches any white space, because a message may
 * have been wrapped there.
 */
function literal(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/\s+/g, '\\s+')
}
