import { onTestFinished, vi } from 'vitest'
import Copy from '../../src/commands/copy.ts'
import { ThroughputLimit } from '../../src/operations/append/throughput.ts'
import { type CommandRun, runCommand, shellWords } from './run-command.ts'

/** Lets a limited copy send so many records, and interrupts it then. */
export function interruptAfter(count: number): void {
  let left = count
  const take = vi.spyOn(ThroughputLimit.prototype, 'take')
  onTestFinished(() => take.mockRestore())
  take.mockImplementation(function (this: ThroughputLimit) {
    if (left-- > 0) return Promise.resolve(1)
    take.mockRestore()
    process.emit('SIGINT')
    return this.take(1)
  })
}

/** Runs the command that a copy has printed for the rest. */
export function runHint({ stderr }: CommandRun): Promise<CommandRun> {
  const [, words = ''] = /^kafkats copy (.*)$/m.exec(stderr) ?? []
  return runCommand(Copy, shellWords(words))
}
