import { InvalidConfigError } from '../errors.ts'

const ENTRY = /^\s*[\w.$]+\s+\w+\s+(?<options>.*?)\s*;\s*$/s
const OPTION =
  /(?<name>[\w.$-]+)\s*=\s*(?:(?<quote>["'])(?<quoted>(?:\\.|(?!\k<quote>)[^\\])*)\k<quote>|(?<bare>[^\s"']+))\s*/sy

/**
 * The options of a login module, as `sasl.jaas.config` has them: `Module required username="alice" password="…";`.
 *
 * Kafka: common/security/JaasConfig.java
 * @param setting for errors, which never show the value
 * @throws InvalidConfigError
 */
export function jaasOptions(text: string, setting: string): ReadonlyMap<string, string> {
  const { options = '' } = ENTRY.exec(text)?.groups ?? {}
  const found = new Map<string, string>()
  let end = 0
  for (OPTION.lastIndex = 0; end < options.length; end = OPTION.lastIndex) {
    const { name, quoted, bare = '' } = OPTION.exec(options)?.groups ?? {}
    if (name === undefined) break
    found.set(name, quoted?.replace(/\\(.)/gs, '$1') ?? bare)
  }
  if (options !== '' && end === options.length) return found
  throw new InvalidConfigError(`${setting} cannot be read`, {
    hint: 'it has the form MODULE required username="…" password="…";',
  })
}
