import { onTestFinished, vi } from 'vitest'
import { workerFiles } from '../../src/base/platform/worker-entry.ts'

/** Until the test ends, workers run this module instead of their own. It has their `port`. */
export function useWorkerCode(code: string): void {
  const program = `import { parentPort as port } from 'node:worker_threads'; ${code}`
  const locate = vi.spyOn(workerFiles, 'locate')
  locate.mockReturnValue(new URL(`data:text/javascript,${encodeURIComponent(program)}`))
  onTestFinished(() => locate.mockRestore())
}

/** Until the test ends, workers of `WorkAhead` run this code for each list. It has the `order` and the `channel` for answers. */
export function useOrderCode(code: string): void {
  useWorkerCode(
    `port.once('message', (channel) => channel.on('message', (order) => { if (order) { ${code} } }))`,
  )
}
