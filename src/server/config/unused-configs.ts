/**
 * Checks the broker configs that kafkats does not use, whether they come from a file or from an
 * option. Each is either ignored with a note, or refused because it is misspelt or would be unsafe
 * to ignore.
 */
import { InvalidConfigError } from '../../base/errors.ts'
import { editDistance } from '../../base/text/edit-distance.ts'
import {
  baseName,
  brokerSettingsAt,
} from '../../kafka/internal-topics/configs/kafka-broker-settings.ts'
import { NEWEST_LEVEL } from '../../kafka/internal-topics/metadata/releases.ts'
import { isSupportedSetting } from './broker-config.ts'
import { BROKER_SETTINGS } from './broker-settings.ts'
import { PropertyReader } from './property-reader.ts'

/**
 * The settings that must not be ignored, each with the reason and with its harmless value, if it
 * has one.
 */
const REFUSED: Readonly<Record<string, readonly [reason: string, harmless?: string]>> = {
  'config.providers': ['it does not resolve variables, and would use them literally'],
  'remote.log.storage.system.enable': ['it has no tiered storage', 'false'],
}
/**
 * The settings that only a controller applies. They are refused on a single node, which is its own
 * controller.
 */
const REFUSED_OF_CONTROLLERS: typeof REFUSED = {
  'alter.config.policy.class.name': ['it runs no policies, so every config would be accepted'],
  'create.topic.policy.class.name': ['it runs no policies, and every topic would be accepted'],
}

/**
 * The settings that apply only if they come from a config file, each with the flag or option that
 * replaces it. If they were ignored, the broker would have other addresses, other files or less
 * security than the user asked for. Where `values` is given, only matching values are unsafe.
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

/** The largest edit distance at which a hint suggests a known name. */
const MAX_TYPOS = 3
/**
 * The largest edit distance at which a name in a file is refused as a typo. A name that differs by
 * more is taken for a setting of a plug-in or of an older Kafka.
 */
const MAX_TYPOS_IN_FILE = 2

/** Whether Kafka's brokers have a setting of this name, with or without a listener's prefix. */
export function isKafkaSetting(name: string): boolean {
  const settings = brokerSettingsAt(NEWEST_LEVEL)
  const base = baseName(name)
  // A listener can have settings for each mechanism of SASL.
  return settings.has(base) || (base !== name && settings.has(base.replace(/^[^.]*\./, '')))
}

/**
 * Refuses the settings that would be unsafe to ignore.
 * @param joinsCluster whether the broker joins a cluster, whose controllers have their own configs
 * @throws InvalidConfigError
 */
export function refuseUnsafe(properties: PropertyReader, joinsCluster: boolean): void {
  const refused = joinsCluster ? REFUSED : { ...REFUSED, ...REFUSED_OF_CONTROLLERS }
  for (const [name, [reason, harmless]] of Object.entries(refused)) {
    const value = properties.get(name)
    if (value === undefined || value.toLowerCase() === harmless) continue
    throw new InvalidConfigError(`kafkats does not support ${name}: ${reason}`, {
      hint: 'remove the config if that is intended',
    })
  }
}

/**
 * Checks the configs that were given by an option or a flag, and not by a file.
 * @throws InvalidConfigError for a config that Kafka does not have, or that would be unsafe to
 * ignore
 */
export function checkUnused(given: ReadonlyMap<string, string>, joinsCluster: boolean): void {
  const properties = new PropertyReader(given)
  refuseUnsafe(properties, joinsCluster)
  for (const name of given.keys()) {
    if (isSupportedSetting(name)) continue
    if (!isKafkaSetting(name)) {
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

/**
 * Returns a note that lists the Kafka settings among `names` that have no effect, if there are any.
 */
export function unusedNotes(names: Iterable<string>): string[] {
  const unused = [...names].filter((name) => !isSupportedSetting(name) && isKafkaSetting(name))
  return unused.length > 0 ? [`these configs have no effect in kafkats: ${unused.join(', ')}`] : []
}

/**
 * Refuses a name in a file that is nearly one of Kafka's, because the intended config may be one
 * that restricts access.
 * @throws InvalidConfigError
 */
export function refuseMisspelt(names: readonly string[]): void {
  for (const name of names) {
    const meant =
      isSupportedSetting(name) || isKafkaSetting(name)
        ? undefined
        : findNearestSetting(name, MAX_TYPOS_IN_FILE)
    if (meant === undefined) continue
    throw new InvalidConfigError(`kafkats does not know the broker config ${name}`, {
      hint: `did you mean ${meant}?`,
    })
  }
}

function hintForUnknown(name: string): string {
  const meant = findNearestSetting(name, MAX_TYPOS)
  return meant === undefined ? 'docs/serve-settings.md lists the configs' : `did you mean ${meant}?`
}

/**
 * Returns the nearest known name within `maxTypos` edits, which may have the prefix of a listener
 * or of its SASL mechanism. Case and invisible characters are ignored.
 */
function findNearestSetting(name: string, maxTypos: number): string | undefined {
  const typed = name.replace(/[^!-~]/g, '').toLowerCase()
  // In `listener.name.LISTENER[.MECHANISM].SETTING`, the one or two parts after `listener.name` are
  // the user's own, so the candidates copy them.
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
