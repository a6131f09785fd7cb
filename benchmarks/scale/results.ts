import { spreadOfCase, type Figure, type GroupResult, type Machine } from '../peers/results.ts'
import type { Spread } from '../peers/statistics.ts'
import type { Side } from '../serve/results.ts'
import { caseName, SWEEPS, type Panel, type Step, type Sweep } from './sweeps.ts'

/** What `results.json` holds. */
export interface ScaleResults {
  readonly command: string
  readonly machine: Machine
  /** A group has a machine of its own if it was kept from an earlier recording on another one. */
  readonly groups: Readonly<Record<string, GroupResult>>
}

/** Undefined if it was not measured. */
export function measured(
  results: ScaleResults,
  { id }: Sweep,
  place: {
    readonly work: string
    readonly side: Side
    readonly step: Step
    readonly figure: Figure
  },
): Spread | undefined {
  const name = caseName(place.work, place.side, place.step)
  return spreadOfCase(results, id, name, place.figure)
}

/** Both sides at one step, as one panel of a plot shows them. */
export interface Comparison {
  readonly panel: Panel
  readonly step: Step
  readonly kafkats: Spread
  readonly kafka: Spread | undefined
  /** How many times as fast as Kafka, of the medians; undefined without Kafka. */
  readonly ratio: number | undefined
  /** How many times as little CPU for the same bytes; undefined if the panel shows no rate, or times of single calls. */
  readonly cpuRatio: number | undefined
}

export function compareSweep(results: ScaleResults, sweep: Sweep): Comparison[] {
  return sweep.panels.flatMap((panel) =>
    sweep.steps.flatMap((step): Comparison[] => {
      const of = (side: Side, figure: Figure): Spread | undefined =>
        measured(results, sweep, { work: panel.work, side, step, figure })
      const [kafkats, kafka] = [of('kafkats', panel.figure), of('kafka', panel.figure)]
      if (kafkats === undefined) return []
      const isRate = panel.figure === 'rate' || panel.figure === 'calls'
      const quotient = kafka && kafkats.median / kafka.median
      const [ours, theirs] = [of('kafkats', 'cpu')?.median, of('kafka', 'cpu')?.median]
      return [
        {
          panel,
          step,
          kafkats,
          kafka,
          ratio: quotient && (isRate ? quotient : 1 / quotient),
          cpuRatio: panel.figure !== 'p99' && ours && theirs ? theirs / ours : undefined,
        },
      ]
    }),
  )
}

/** Those of which there are figures. */
export function measuredSweeps(results: ScaleResults): readonly Sweep[] {
  return SWEEPS.filter(({ id }) => results.groups[id] !== undefined)
}
