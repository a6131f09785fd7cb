import type { Figure } from '../peers/results.ts'
import type { Side } from '../serve/results.ts'

/** A place on the horizontal axis of a plot. */
export interface Step {
  readonly label: string
  /** None if the steps have no order; then the plot has bars. */
  readonly value?: number
  /** It takes long, so only a recording measures it. */
  readonly isLong?: true
  /** The one work of its sweep that is done at this step; all by default. */
  readonly only?: string
  /** What the engines are told, as `peers/kafkats-side.ts` describes it. By default {@link value} is the size of records. */
  readonly load?: {
    readonly recordSize: number
    readonly compression?: string
    readonly hasProducer?: true
    readonly withCursor?: true
    readonly reuseBuffer?: false
  }
}

/** What one part of a plot shows of the work that is done at each step. */
export interface Panel {
  readonly work: string
  readonly title: string
  readonly figure: Figure
}

/** What is measured from small to large: one group of results, one plot, and one table. */
export interface Sweep {
  readonly id: string
  readonly title: string
  /** What the steps are. */
  readonly axis: string
  readonly steps: readonly Step[]
  readonly panels: readonly Panel[]
  /** By work, the label of a step that another table of the page has too. The page states each figure once. */
  readonly listedElsewhere?: Readonly<Record<string, string>>
}

const RECORD_STEPS: readonly Step[] = [
  { label: '100 B', value: 100 },
  { label: '1 KB', value: 1000 },
  { label: '10 KB', value: 10_000 },
  { label: '100 KB', value: 100_000 },
  { label: '1 MB', value: 1_000_000 },
]

function counts(...values: readonly number[]): Step[] {
  return values.map((value) => ({ label: value.toLocaleString('en-US'), value }))
}

const ENGINE: readonly Panel[] = [
  { work: 'append', title: 'append', figure: 'rate' },
  { work: 'read', title: 'read', figure: 'rate' },
]
const REQUESTS: readonly Panel[] = [
  { work: 'produce', title: 'requests', figure: 'calls' },
  { work: 'produce', title: '99th percentile', figure: 'p99' },
]
const BYTES: readonly Panel[] = [
  { work: 'produce', title: 'throughput', figure: 'rate' },
  { work: 'produce', title: '99th percentile', figure: 'p99' },
]

export const SWEEPS = [
  {
    id: 'engine-records',
    title: 'The engine, by the size of records',
    axis: 'value of each record',
    steps: RECORD_STEPS,
    panels: ENGINE,
  },
  {
    id: 'engine-ways',
    title: 'The engine, by the way it is used',
    axis: 'way',
    steps: [
      {
        label: '100 B, keys and producer',
        only: 'append',
        load: { recordSize: 100, hasProducer: true },
      },
      ...['lz4', 'snappy', 'zstd', 'gzip'].map((compression) => ({
        label: `1 KB, ${compression}`,
        only: 'append',
        load: { recordSize: 1000, compression },
      })),
      { label: '100 B, cursor()', only: 'read', load: { recordSize: 100, withCursor: true } },
      ...RECORD_STEPS.slice(0, 2).map(({ label, value = 0 }) => ({
        label: `${label}, copied batches`,
        only: 'read',
        load: { recordSize: value, reuseBuffer: false as const },
      })),
    ],
    panels: ENGINE,
  },
  {
    id: 'engine-partition',
    title: 'One partition, by its size',
    axis: 'log of the partition',
    listedElsewhere: { verify: '1 GiB', recover: '1 GiB' },
    steps: [
      { label: '1 GiB', value: 1 },
      { label: '10 GiB', value: 10 },
      { label: '100 GiB', value: 100, isLong: true },
    ],
    panels: [
      { work: 'verify', title: 'verify', figure: 'time' },
      { work: 'read', title: 'read', figure: 'time' },
      { work: 'recover', title: 'recover', figure: 'time' },
    ],
  },
  {
    id: 'connections',
    title: 'Producers, by their number',
    axis: 'connections',
    steps: counts(1, 10, 100, 1000, 2000),
    panels: REQUESTS,
  },
  {
    id: 'records',
    title: 'Producers, by the size of records',
    axis: 'value of each record',
    steps: RECORD_STEPS,
    listedElsewhere: { produce: '1 KB' },
    panels: BYTES,
  },
  {
    id: 'ways',
    title: 'Producers, by acks, codec and TLS',
    axis: 'way to produce',
    steps: ['acks 1', 'acks all', 'TLS', 'gzip', 'snappy', 'lz4', 'zstd'].map((label) => ({
      label,
    })),
    panels: BYTES,
  },
  {
    id: 'partitions',
    title: 'Producers, by the number of partitions',
    axis: 'partitions',
    listedElsewhere: { produce: '10' },
    steps: [...counts(1, 10, 100, 1000), { label: '10,000', value: 10_000, isLong: true }],
    panels: REQUESTS,
  },
  {
    id: 'consumers',
    title: 'Consumers, by the number of partitions',
    axis: 'partitions',
    steps: counts(1, 100, 1000),
    panels: [{ work: 'consume', title: 'throughput', figure: 'rate' }],
  },
] as const satisfies readonly Sweep[]

export type SweepId = (typeof SWEEPS)[number]['id']

/** The case of a group that does this work at this step. */
export function caseName(work: string, side: Side, { label }: Step): string {
  return `${work}, ${side}, ${label}`
}
