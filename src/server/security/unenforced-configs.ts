/**
 * Detects the configs with which Kafka keeps clients out of a listener, but which kafkats cannot
 * enforce. Ignoring one would be unsafe, so the start, or the request that sets it, is refused.
 */
import { InvalidConfigError } from '../../base/errors.ts'
import { isSupportedSetting } from '../config/broker-config.ts'
import type { ListenerSpec } from '../pending-listener.ts'
import { apiError, type ApiError } from '../replicas/api-error.ts'

type Configs = ReadonlyMap<string, string>

interface Rule {
  /** Matches the values that ask for nothing more than kafkats does anyway. */
  readonly harmless?: RegExp
  /**
   * Whether Kafka would apply the config to a listener.
   * @param isOwn whether the config's name has that listener's prefix
   */
  readonly appliesTo: (listener: ListenerSpec, isOwn: boolean) => boolean
  /** The behaviour of kafkats, which completes the sentence "kafkats …" in the error. */
  readonly reason: string
  /**
   * Whether the config concerns authentication. Users given by a flag or an option then replace it.
   */
  readonly concernsLogin?: true
}

const hasTls = ({ tls }: ListenerSpec): boolean => tls !== undefined
const hasSasl = ({ sasl }: ListenerSpec): boolean => sasl !== undefined
const RUNS_NO_JAVA = 'runs no classes of Java'
/** Matches Kafka's built-in classes, which are the defaults. */
const KAFKA_BUILT_IN_CLASSES =
  /^org\.apache\.kafka\.common\.security\.(authenticator|plain|scram|ssl)\./

const RULES: ReadonlyMap<string, Rule> = new Map(
  Object.entries<Rule>({
    'ssl.client.auth': {
      harmless: /^(none|requested)$/i,
      // On a SASL listener, Kafka applies only the config with the listener's prefix.
      appliesTo: (listener, isOwn) => hasTls(listener) && (isOwn || !hasSasl(listener)),
      reason: 'asks clients for no certificates',
      concernsLogin: true,
    },
    'ssl.engine.factory.class': {
      harmless: KAFKA_BUILT_IN_CLASSES,
      appliesTo: hasTls,
      reason: RUNS_NO_JAVA,
      concernsLogin: true,
    },
    'principal.builder.class': {
      harmless: KAFKA_BUILT_IN_CLASSES,
      appliesTo: () => true,
      reason: RUNS_NO_JAVA,
      concernsLogin: true,
    },
    'sasl.server.callback.handler.class': {
      harmless: KAFKA_BUILT_IN_CLASSES,
      appliesTo: hasSasl,
      reason: RUNS_NO_JAVA,
      concernsLogin: true,
    },
    'connections.max.reauth.ms': {
      harmless: /^0+$/,
      appliesTo: hasSasl,
      reason: 'does not ask a connection to log in again',
      concernsLogin: true,
    },
    'ssl.cipher.suites': { appliesTo: hasTls, reason: 'offers the ciphers of Node' },
    // Only a limit of 0 keeps a client out.
    'max.connections.per.ip.overrides': {
      harmless: /^(?!.*:\s*0+\s*(,|$))/,
      appliesTo: () => true,
      reason: 'has the same limit for all addresses',
    },
    'max.connections': {
      harmless: /[1-9]/,
      appliesTo: (_, isOwn) => isOwn,
      reason: 'has the same limit for all listeners',
    },
  }),
)

const PREFIXED =
  /^listener\.name\.(?<listener>[^.]+)\.(?:(?<mechanism>[^.]+)\.(?=sasl\.))?(?<base>.*)$/

/**
 * The connection limits that apply to all clients. A limit of 0 is useful only in Kafka, which
 * exempts the addresses in the overrides and its own brokers.
 */
const CONNECTION_LIMITS = ['max.connections', 'max.connections.per.ip'] as const

/**
 * Returns an error for the first config that the listeners would ignore, or with which they would
 * accept no connection. Returns undefined if there is none.
 *
 * @param configs.given the configs from flags or options. No file says which listeners they are
 * meant for, so they count for all.
 * @param configs.stored the dynamic configs. An empty value in `given` or `inFile` overrides one.
 */
export function findUnenforced(
  listeners: readonly ListenerSpec[],
  configs: {
    readonly given: Configs
    readonly inFile?: Configs | undefined
    readonly stored: Configs | undefined
  },
): InvalidConfigError | undefined {
  const { given, inFile = [], stored } = configs
  const own = new Map([...inFile, ...given])
  // Stored values override the broker's own, except that an empty own value removes the config.
  const merged = new Map(
    [...own, ...(stored ?? [])].filter(([name]) => own.get(name)?.trim() !== ''),
  )
  const named = (name: string, text: string): string =>
    own.get(name) === text ? name : `${name}, a dynamic config in the metadata,`
  for (const name of CONNECTION_LIMITS) {
    // A listener uses the given limit in place of a stored 0.
    const text = given.get(name) ?? stored?.get(name)
    if (text === undefined || Number(text) !== 0) continue
    return new InvalidConfigError(
      `${named(name, text)} is 0, so nobody could connect: kafkats exempts no address and no listener`,
      { hint: `--broker-config ${name}=N lets every address connect, up to that limit` },
    )
  }
  for (const listener of listeners) {
    const hasGivenUsers = listener.sasl !== undefined && listener.sasl.isFromFile !== true
    for (const [name, text] of merged) {
      const rule = RULES.get(PREFIXED.exec(name)?.groups?.['base'] ?? name)
      if (rule === undefined || isSupportedSetting(name) || text.trim() === '') continue
      if (rule.harmless?.test(text.trim()) === true || (rule.concernsLogin && hasGivenUsers))
        continue
      // A config from a flag or an option counts for every listener. Any other counts only where
      // Kafka would apply it.
      if (!given.has(name) && !appliesToListener(listener, name, rule, merged)) continue
      const users = rule.concernsLogin
        ? 'authenticate the clients of that listener with --sasl-users FILE, or the option sasl; '
        : ''
      return new InvalidConfigError(
        `${named(name, text)} would have no effect on the listener ${listener.name}, which is unsafe: kafkats ${rule.reason}`,
        { hint: `${users}--broker-config ${name}= goes without the config` },
      )
    }
  }
  return undefined
}

/**
 * Returns the error for a client that tries to set such a config on a running broker, or undefined
 * if the changes are safe.
 */
export function unenforcedRefusal(
  listeners: readonly ListenerSpec[],
  changes: ReadonlyMap<string, string | undefined>,
): ApiError | undefined {
  const set = new Map<string, string>()
  for (const [name, text] of changes) if (text !== undefined) set.set(name, text)
  const error = findUnenforced(listeners, { given: new Map(), inFile: set, stored: set })
  return error && apiError('INVALID_CONFIG', error.message)
}

/**
 * Whether Kafka would apply the config of this name to the listener, given its prefix and any more
 * specific config in `all`.
 */
function appliesToListener(
  listener: ListenerSpec,
  name: string,
  rule: Rule,
  all: Configs,
): boolean {
  const ownName = listener.name.toLowerCase()
  const { listener: named, mechanism } = PREFIXED.exec(name)?.groups ?? {}
  if (named === undefined)
    return !all.has(`listener.name.${ownName}.${name}`) && rule.appliesTo(listener, false)
  const isEnabled =
    mechanism === undefined ||
    listener.sasl?.mechanisms?.some((each) => each === mechanism.toUpperCase()) !== false
  return named.toLowerCase() === ownName && isEnabled && rule.appliesTo(listener, true)
}
