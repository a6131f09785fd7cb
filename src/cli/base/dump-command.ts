import type { Dumped } from '../../operations/dump/held-partition.ts'
import { yieldToEventLoop } from '../../sources/operation.ts'
import { Output } from '../output.ts'
import { ReadingCommand } from './reading-command.ts'

/** A command that prints files while it reads them. */
export abstract class DumpCommand extends ReadingCommand {
  /** Prints the pieces until the reader has gone. A problem is reported after what was printed before it. */
  protected async printPieces(pieces: Iterable<Dumped>, format: string): Promise<void> {
    const output = new Output(format === 'text' ? 'text' : 'data')
    try {
      for (const piece of pieces) {
        if (piece.kind === 'text') await output.write(piece.text)
        else if (piece.kind === 'pause') await piece.until
        else {
          await output.flush()
          this.reportError(piece.error)
        }
        await yieldToEventLoop()
        if (output.closed) return
      }
    } finally {
      await output.end()
    }
  }
}
