import {
  oneOrAll,
  runBenches,
  type BenchMode,
  type BenchResult,
} from '../../operations/bench/run.ts'
import { modeNotes, resultNotes } from '../../render/bench/notes.ts'
import { renderBenches } from '../../render/bench/table.ts'
import { BaseCommand } from '../base/base-command.ts'
import {
  benchFlags,
  benchSizesOf,
  benchWatch,
  codecsOf,
  roundsFlag,
  type BenchFlags,
} from './flags.ts'

/**
 * The base class of `bench write`, `read`, `verify` and `open`. A command turns its flags into
 * modes, each of which is one combination of settings to measure (`BenchMode` in
 * operations/bench/result.ts), and passes them to {@link measure}.
 */
export abstract class BenchCommand extends BaseCommand<BenchResult | readonly BenchResult[]> {
  static override enableJsonFlag = true

  /**
   * Measures the modes, and prints a table with notes. Returns the value for `--json`: the result
   * itself for one mode, and a list for several.
   */
  protected async measure(
    modes: readonly BenchMode[],
    flags: BenchFlags,
  ): Promise<BenchResult | readonly BenchResult[]> {
    const { dir, rounds } = flags
    for (const text of modes.flatMap(modeNotes)) this.note(text)
    const results = await runBenches(modes, { dir, rounds, watch: benchWatch })
    this.print(renderBenches(results, { width: this.tableWidth, color: this.color }))
    for (const text of results.flatMap(resultNotes)) this.note(text)
    return oneOrAll(results)
  }
}

/**
 * The base class of `bench read` and `bench verify`, which write a log and then read it, with one
 * mode for each codec.
 */
export abstract class ReadingBenchCommand extends BenchCommand {
  static override flags = { ...benchFlags, rounds: roundsFlag }

  protected measureReading(
    bench: 'read' | 'verify',
    flags: BenchFlags,
  ): Promise<BenchResult | readonly BenchResult[]> {
    const sizes = benchSizesOf(flags)
    const modes = codecsOf(flags).map((compression) => ({ bench, ...sizes, compression }))
    return this.measure(modes, flags)
  }
}
