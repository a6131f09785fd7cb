import type { ConfigValues } from '../../kafka/internal-topics/metadata/image.ts'
import { apiError, type ApiError } from '../replicas/api-error.ts'
import { parseConfigValue, type ConfigKey } from '../../kafka/internal-topics/configs/config-def.ts'

/** The settings of a subscription to client metrics. Kafka: server/metrics/ClientMetricsConfigs.java */
export const CLIENT_METRICS_CONFIGS: ReadonlyMap<string, ConfigKey> = new Map<string, ConfigKey>([
  [
    'interval.ms',
    { type: 'INT', defaultValue: '300000', documentation: 'Time between two pushes of metrics.' },
  ],
  ['match', { type: 'LIST', defaultValue: '', documentation: 'Which clients push metrics.' }],
  [
    'metrics',
    { type: 'LIST', defaultValue: '', documentation: 'Prefixes of the metrics that are pushed.' },
  ],
])

const MIN_INTERVAL_MS = 100
const MAX_INTERVAL_MS = 3_600_000
/**
 * The maximum length of a `match` pattern, because V8's time to parse a regular expression may grow
 * with the square of its length. Kafka has no limit.
 */
const MAX_PATTERN_LENGTH = 1024
/** The client attributes that a `match` pattern may test. */
const MATCH_ATTRIBUTES: readonly string[] = [
  ...['client_instance_id', 'client_id', 'client_software_name', 'client_software_version'],
  ...['client_source_address', 'client_source_port'],
]

/**
 * Validates the settings of a subscription as Kafka does. Returns the error, or undefined if they
 * are valid.
 */
export function clientMetricsConfigFault(
  subscription: string,
  values: ConfigValues,
): ApiError | undefined {
  const refuse = (message: string): ApiError => apiError('INVALID_REQUEST', message)
  if (subscription === '') return refuse("Subscription name can't be empty")
  for (const [name, text] of values) {
    const key = CLIENT_METRICS_CONFIGS.get(name)
    if (key === undefined) return refuse(`Unknown client metrics configuration: ${name}`)
    const parsed = parseConfigValue(name, key, text)
    if ('error' in parsed) return apiError('INVALID_CONFIG', parsed.error)
    if (name === 'interval.ms') {
      const interval = Number(parsed.value)
      if (interval < MIN_INTERVAL_MS || interval > MAX_INTERVAL_MS) {
        return refuse(
          `Invalid value ${interval} for interval.ms, interval must be between 100 and 3600000 (1 hour)`,
        )
      }
    }
    const patterns = name === 'match' && typeof parsed.value === 'object' ? parsed.value : []
    if (patterns.some(({ length }) => length > MAX_PATTERN_LENGTH)) {
      return apiError(
        'INVALID_CONFIG',
        `A client matching pattern has more than ${MAX_PATTERN_LENGTH} characters.`,
      )
    }
    const illegal = patterns.find((pattern) => !isPattern(pattern))
    if (illegal !== undefined) {
      return apiError('INVALID_CONFIG', `Illegal client matching pattern: ${illegal}`)
    }
  }
  return undefined
}

/**
 * Whether the text has the form `attribute=regex`. JavaScript's parser checks the expression, and
 * differs from Java's only in rare forms.
 */
function isPattern(text: string): boolean {
  const parts = text.split('=')
  // Java's split leaves out empty parts at the end.
  while (parts.at(-1) === '') parts.pop()
  const [name = '', expression, ...rest] = parts
  if (expression === undefined || rest.length > 0 || !MATCH_ATTRIBUTES.includes(name.trim()))
    return false
  try {
    new RegExp(expression.trim())
    return true
  } catch {
    return false
  }
}
