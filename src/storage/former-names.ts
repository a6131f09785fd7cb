/** The names that options had in earlier releases. Programs still give them, and the engine reads only the current ones. */
import type { VerifiedLogs } from './segments/verified-logs.ts'

export interface FormerLogOptions {
  /** @deprecated Use `hasTooManySegments`. */
  readonly isCrowded?: ((segmentCount: number) => boolean) | undefined
  /** @deprecated Use `verifiedLogs`. */
  readonly soundLogs?: VerifiedLogs | undefined
}

export interface FormerManagerOptions {
  /** @deprecated Use `backgroundSync`. */
  readonly syncsAside?: boolean | undefined
  /** @deprecated Use `onSegmentLimit`. */
  readonly onCrowded?: ((notice: Error) => void) | undefined
  /** @deprecated Use `verifiedLogs`. */
  readonly soundLogs?: VerifiedLogs | undefined
}

export function currentLogOptions<Options extends FormerLogOptions & { readonly aside?: unknown }>(
  options: Options,
): Options {
  const { aside, isCrowded, soundLogs } = options
  return {
    backgroundSync: aside,
    hasTooManySegments: isCrowded,
    verifiedLogs: soundLogs,
    ...options,
  }
}

export function currentManagerOptions<Options extends FormerManagerOptions>(
  options: Options,
): Options {
  const { syncsAside, onCrowded, soundLogs } = options
  return {
    backgroundSync: syncsAside,
    onSegmentLimit: onCrowded,
    verifiedLogs: soundLogs,
    ...options,
  }
}
