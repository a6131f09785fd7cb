import { MAX_INT64 } from '../../base/bytes/limits.ts'
import type { LogConfig } from './log-config.ts'

/** How far the clocks of a log's writers are known to be from its own. Neither distance is negative. */
export interface ClockSkew {
  readonly behindMs: bigint
  readonly aheadMs: bigint
}

/** Widens the limits of CreateTime, so that a timestamp that is valid by any of the clocks is accepted. */
export function allowingSkew(config: LogConfig, skew: ClockSkew | undefined): LogConfig {
  if (skew === undefined) return config
  const capped = (ms: bigint): bigint => (ms < MAX_INT64 ? ms : MAX_INT64)
  return {
    ...config,
    messageTimestampBeforeMaxMs: capped(config.messageTimestampBeforeMaxMs + skew.behindMs),
    messageTimestampAfterMaxMs: capped(config.messageTimestampAfterMaxMs + skew.aheadMs),
  }
}
