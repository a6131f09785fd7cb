/** Decides about the configs that the broker has no use for, whether a file or an option has them. */
import { InvalidConfigError } from '../../base/errors.ts'
import { editDistance } from '../../base/text/edit-distance.ts'
import { baseName, brokerSettingsAt } from '../../internal-topics/configs/kafka-broker-settings.ts'
import { NEWEST_LEVEL } from '../../internal-topics/metadata/releases.ts'
import { isServed } from './broker-config.ts'
import { BROKER_SETTINGS } from './broker-settings.ts'
import { PropertyReader } from './property-reader.ts'

/** Settings that must not be passed over, with the reason, and the value that changes nothing. */
const REFUSED: Readonly<Record<string, readonly [reason: string, harmless?: string]>> = {
  'config.providers': ['it does not resolve variables, and would use them literally'],
  'remote.log.storage.system.enable': ['it has no tiered storage', 'false'],
}
/** What a broker leaves to the controllers, or has from them. */
const REFUSED_OF_CONTROLLERS: typeof REFUSED = {
  'alter.config.policy.class.name': ['it runs no policies, so every config would be accepted'],
  'create.topic.policy.class.name': ['it runs no policies, and every topic would be accepted'],
}

/**
 * Settings that only the reader of a config file applies, with what takes their place. If they were ignored, the broker would
 * have other addresses, other files or less security than they ask for. Where `values` is given, only those are unsafe.
 */
// prettier-ignore
const FILE_ONLY: readonly { readonly names: RegExp; readonly values?: RegExp; readonly use: string }[] = [
  { names: /^listeners$/, use: '--listen, or the options host and port' },
  { names: /^advertised\.listeners$/, use: '--advertise, or the option advertised' },
  { names: /^(log\.dirs?|metadata\.log\.dir)$/, use: 'the argument DIR, or the option dir' },
  { names: /^process\.roles$/, values: /^[^,]*$/, use: '--bootstrap-controller to join a cluster' },
  { names: /^ssl\.(keystore\.|truststore\.|key\.|enabled\.)/, use: '--tls-cert, or the option tls' },
  { names: /\bsasl\.(enabled\.mechanisms|jaas\.config|mechanism\.)/, use: '--sasl-users, or the option sasl' },
  { names: /^(listener\.security\.protocol\.map|security\.inter\.broker\.protocol)$/, values: /SSL|SASL/i, use: '--tls-cert and --sasl-users, or the options tls and sasl' },
]

/** So many letters of a name may be mistyped. */
const MAX_TYPOS = 3
/** A name in a file that differs by more is taken for the setting of a plug-in or of an older Kafka. */
const MAX_TYPOS_IN_FILE = 2

/** Whether Kafka's brokers have a setting. */
export function isKafkas(name: string): boolean {
  const settings = brokerSettingsAt(NEWEST_LEVEL)
  const base = baseName(name)
  // A listener can have settings for each mechanism of SASL.
  return settings.has(base) || (base !== name && settings.has(base.replace(/^[^.]*\./, '')))
}

/**
 * @param isMember the broker joins a cluster, whose controllers have configs of their own
 * @throws InvalidConfigError for a setting that would be unsafe to ignore
 */
export function refuseUnsafe(properties: PropertyReader, isMember: boolean): void {
  const refused = isMember ? REFUSED : { ...REFUSED, ...REFUSED_OF_CONTROLLERS }
  for (const [name, [reason, harmless]] of Object.entries(refused)) {
    const value = properties.get(name)
    if (value === undefined || value.toLowerCase() === harmless) continue
    throw new InvalidConfigError(`kafkats does not support ${name}: ${reason}`, {
      hint: 'remove the config if that is intended',
    })
  }
}

/**
 * Checks the configs of an option or a flag.
 * @throws InvalidConfigError for one that Kafka does not have, or that would be unsafe to ignore
 */
export function checkUnused(given: ReadonlyMap<string, string>, isMember: boolean): void {
  const properties = new PropertyReader(given)
  refuseUnsafe(properties, isMember)
  for (const name of given.keys()) {
    if (isServed(name)) continue
    if (!isKafkas(name)) {
      throw new InvalidConfigError(`kafkats does not know the broker config ${name}`, {
        hint: hintForUnknown(name),
      })
    }
    const value = properties.get(name)
    const rule = FILE_ONLY.find(({ names }) => names.test(baseName(name)))
    if (rule === undefined || value === undefined || rule.values?.test(value) === false) continue
    throw new InvalidConfigError(
      `the broker config ${name} would have no effect here, which is unsafe`,
      { hint: `use ${rule.use}` },
    )
  }
}

/** A sentence about those of Kafka's settings that have no effect, if there are any. */
export function unusedNotes(names: Iterable<string>): string[] {
  const unused = [...names].filter((name) => !isServed(name) && isKafkas(name))
  return unused.length > 0 ? [`these configs have no effect in kafkats: ${unused.join(', ')}`] : []
}

/** @throws InvalidConfigError for a name of a file that is nearly one of Kafka's, because the config that was meant may keep people out */
export function refuseMisspelt(names: readonly string[]): void {
  for (const name of names) {
    const meant = isServed(name) || isKafkas(name) ? undefined : findMeant(name, MAX_TYPOS_IN_FILE)
    if (meant === undefined) continue
    throw new InvalidConfigError(`kafkats does not know the broker config ${name}`, {
      hint: `did you mean ${meant}?`,
    })
  }
}

function hintForUnknown(name: string): string {
  const meant = findMeant(name, MAX_TYPOS)
  return meant === undefined ? 'docs/serve-settings.md lists the configs' : `did you mean ${meant}?`
}

/** The nearest known name, also behind the prefix of a listener or of its mechanism. Case and invisible characters do not count. */
function findMeant(name: string, maxTypos: number): string | undefined {
  const typed = name.replace(/[^!-~]/g, '').toLowerCase()
  const parts = typed.split('.').slice(2)
  const prefixes = [1, 2]
    .filter((count) => count < parts.length)
    .map((count) => `listener.name.${parts.slice(0, count).join('.')}.`)
  const bases = [...Object.keys(BROKER_SETTINGS), ...brokerSettingsAt(NEWEST_LEVEL).keys()]
  const [nearest] = ['', ...prefixes]
    .flatMap((prefix) => bases.map((base) => prefix + base))
    .filter(({ length }) => Math.abs(length - typed.length) <= maxTypos)
    .map((known) => ({ known, typos: editDistance(typed, known) }))
    .filter(({ typos }) => typos <= maxTypos)
    .sort((a, b) => a.typos - b.typos)
  return nearest?.known
}
