import type { DumpEvent } from '../../operations/dump/pinned-partition.ts'
import { yieldToEventLoop } from '../../sources/operation.ts'
import { Output } from '../output.ts'
import { ReadingCommand } from './reading-command.ts'

/** The base class of `dump` and `dump-index`, which print files while they read them. */
export abstract class DumpCommand extends ReadingCommand {
  /**
   * Prints the events of a dump in order, and stops if the reader of stdout exits. An event is a
   * text, a promise to wait for (`pause`), or an error. The output is flushed before an error is
   * reported, so that the error appears in its place.
   */
  protected async printDump(events: Iterable<DumpEvent>, format: string): Promise<void> {
    const output = new Output(format === 'text' ? 'text' : 'data')
    try {
      for (const event of events) {
        if (event.kind === 'text') await output.write(event.text)
        else if (event.kind === 'pause') await event.until
        else {
          await output.flush()
          this.reportError(event.error)
        }
        await yieldToEventLoop()
        if (output.closed) return
      }
    } finally {
      await output.end()
    }
  }
}
