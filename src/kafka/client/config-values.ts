import { InvalidConfigError } from '../../base/errors.ts'

/** Returns the value of a setting; undefined if it is missing or empty. */
export type SettingGetter = (name: string) => string | undefined

/**
 * The settings that are reported if kafkats ignores them. They affect security, or which records a
 * client reads or writes, and how. All other settings only tune a client.
 */
const COULD_MATTER = [
  /^(ssl|sasl|security|oauth|https)\./,
  /^aws(Profile|Role|Region)/,
  /^(keyTab|ticketCache)$/,
  /^(audience|interceptor\.classes|plugin\.library\.paths|schema\.registry\.url)$/,
  /^(topic\.)?(group\.id|auto\.offset\.reset|isolation\.level|(key|value)\.deserializer)$/,
  /^(topic\.)?(transactional\.id|compression\.(type|codec)|(key|value)\.serializer)$/,
]
/**
 * The exceptions to {@link COULD_MATTER}: settings that ask for what kafkats does anyway. They are
 * matched against `name=value`.
 */
const HARMLESS = [
  /^[^=]*=$/,
  /^(oauth\.)?ssl\.((key|trust)store\.(type|password)|key\.password)=/,
  /^(oauth\.)?ssl\.endpoint\.identification\.algorithm=https$/i,
  /^ssl\.(protocol=|enabled\.protocols=.*TLSv1\.2)/,
  /^(sasl|oauth)\.[^=]*\.(ms|seconds|factor|jitter|relogin)=/,
  /^sasl\.login\.callback\.handler\.class=(org\.apache\.kafka|io\.strimzi)\./,
  /^sasl\.oauthbearer\.method=oidc$/i,
  /^[^=]*serializer=org\.apache\.kafka\.common\.serialization\.(String|Byte)/,
  /^(topic\.)?(auto\.offset\.reset=(earliest|smallest|beginning)|compression\.\w+=none)$/,
]

/**
 * The settings of a client's properties file, or the options of its JAAS login module. The class
 * tracks which settings were used, so that the ignored ones can be reported to the user.
 */
export class ClientConfigValues {
  readonly #values: ReadonlyMap<string, string>
  readonly #used = new Set<string>()

  constructor(values: ReadonlyMap<string, string>) {
    this.#values = values
  }

  /**
   * Returns the trimmed value and marks the setting as used. Throws InvalidConfigError for a value
   * that a config provider would fill in.
   */
  readonly get: SettingGetter = (name) => {
    // Unlike `trim`, Java keeps a no-break space, which is also the second byte of an "à" in UTF-8.
    const value = this.exact(name)?.replace(/^[\0- ]+|(?<![\0- ])[\0- ]+$/g, '')
    if (this.#values.has('config.providers') && /\$\{[^}]+:[^}]*\}/.test(value ?? '')) {
      throw new InvalidConfigError(
        `${name} refers to config.providers, which kafkats does not support`,
        { hint: 'write the value itself into the file' },
      )
    }
    return value === '' ? undefined : value
  }

  /** Returns the untrimmed value, even if it is empty, and marks the setting as used. */
  exact(name: string): string | undefined {
    this.#used.add(name)
    return this.#values.get(name)
  }

  /** Whether a setting's value matches the pattern. The setting is not marked as used. */
  matches(name: string, pattern: RegExp): boolean {
    return pattern.test(this.#values.get(name)?.trim() ?? '')
  }

  names(): string[] {
    return [...this.#values.keys()]
  }

  /**
   * Returns a setting's value in lower case if it is one of the choices. With any other value, the
   * setting counts as ignored.
   */
  choice<T extends string>(name: string, choices: readonly T[]): T | undefined {
    const found = choices.find((each) => each === this.#values.get(name)?.trim().toLowerCase())
    if (found !== undefined) this.#used.add(name)
    return found
  }

  /**
   * Marks all settings whose names begin with a prefix as used, and returns them without the
   * prefix.
   */
  takeAll(prefix: string): [name: string, value: string][] {
    const names = [...this.#values.keys()].filter((name) => name.startsWith(prefix))
    return names.map((name) => [name.slice(prefix.length), this.exact(name) ?? ''])
  }

  /** Returns the names of the settings that were not used and that could matter. */
  ignored(): string[] {
    return [...this.#values]
      .filter(([name]) => !this.#used.has(name) && COULD_MATTER.some((each) => each.test(name)))
      .filter(([name, value]) => !HARMLESS.some((each) => each.test(`${name}=${value.trim()}`)))
      .map(([name]) => name)
  }
}
