/** Names and number formats that the tables of the `bench` commands share. */
import type { BenchConfig, BenchPlace } from '../../operations/bench/result.ts'
import { isInMemory } from '../../storage/index.ts'
import { formatCount } from '../format.ts'

/** How wide a table is, and whether it has colours. */
export interface BenchTableOptions {
  readonly width: number
  readonly color: boolean
}

/**
 * A benchmark and its settings. The settings of a result that was read from a file may have any
 * fields.
 */
export interface NamedBench {
  readonly bench: string
  readonly config: BenchConfig | Readonly<Record<string, unknown>>
}

/**
 * The settings that distinguish one run from another, in the order in which a run's name lists
 * them.
 */
export const DISTINGUISHING_SETTINGS = [
  'from',
  'compression',
  'compressionLevel',
  'fsync',
  'state',
  'method',
  'to',
] as const

const MAX_BAR = 20
const MIN_BAR = 8

/** Returns the value of one of a run's settings. */
export function benchSettingOf(run: Pick<NamedBench, 'config'>, key: string): unknown {
  const fields: Readonly<Record<string, unknown>> = { ...run.config }
  return fields[key]
}

/**
 * Returns a name for a run, such as `write batches, lz4, fsync never`, from those of the settings
 * `keys` that the run has.
 */
export function nameWith(run: NamedBench, keys: readonly string[]): string {
  const parts = keys.flatMap((key) => {
    const value = benchSettingOf(run, key)
    if (key === 'compressionLevel' && typeof value === 'number') return [`level ${value}`]
    if (typeof value !== 'string') return []
    return [key === 'fsync' ? `fsync ${value}` : value]
  })
  return [run.bench, parts.join(', ')].filter((part) => part !== '').join(' ')
}

/**
 * Returns the line that says where a benchmark ran, such as `Directory: /tmp (tmpfs, in memory)`.
 */
export function benchDirectoryText({ directory, fileSystem }: BenchPlace): string {
  const type = isInMemory(fileSystem) ? `${fileSystem}, in memory` : fileSystem
  return `Directory: ${directory}${fileSystem === 'unknown' ? '' : ` (${type})`}`
}

/**
 * Returns the width that is left for a bar beside these columns, between {@link MIN_BAR} and
 * {@link MAX_BAR}.
 */
export function barWidthFor(columns: readonly (readonly string[])[], width: number): number {
  const taken = columns.map((texts) => Math.max(...texts.map((text) => text.length)) + 2)
  const left = width - taken.reduce((sum, each) => sum + each, 0)
  return Math.max(MIN_BAR, Math.min(MAX_BAR, left))
}

/** Formats milliseconds with fewer decimals the larger the value is. */
export function formatMs(ms: number): string {
  return ms >= 100
    ? ms.toFixed(0)
    : ms >= 10
      ? ms.toFixed(1)
      : ms >= 1
        ? ms.toFixed(2)
        : ms.toFixed(4)
}

/** A rate in MiB/s with one decimal, or with two digits if it is below 1. */
export function formatMibRate(rate: number): string {
  return rate < 1 && rate > 0 ? rate.toPrecision(2) : rate.toFixed(1)
}

/** Records per second, with decimals only for a low rate. */
export function formatRecordRate(rate: number): string {
  return rate < 100 ? String(Number(rate.toPrecision(3))) : formatCount(Math.round(rate))
}
