import { MAX_INT64 } from '../../base/bytes/limits.ts'
import type { LogConfig } from './log-config.ts'

/**
 * How far the clocks of a log's producers are known to be behind or ahead of the log's own clock.
 * Neither value is negative.
 */
export interface ClockSkew {
  readonly behindMs: bigint
  readonly aheadMs: bigint
}

/**
 * Widens the config's limits on CreateTime timestamps, so that a timestamp that is valid by any of
 * the clocks is accepted.
 */
export function allowingSkew(config: LogConfig, skew: ClockSkew | undefined): LogConfig {
  if (skew === undefined) return config
  const capped = (ms: bigint): bigint => (ms < MAX_INT64 ? ms : MAX_INT64)
  return {
    ...config,
    messageTimestampBeforeMaxMs: capped(config.messageTimestampBeforeMaxMs + skew.behindMs),
    messageTimestampAfterMaxMs: capped(config.messageTimestampAfterMaxMs + skew.aheadMs),
  }
}
