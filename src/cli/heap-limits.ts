import type * as V8 from 'node:v8'
import { nodeRequire } from '../base/platform/packaged-files.ts'

const ENOUGH_YOUNG_BYTES = 16 * 1024 * 1024
const GROWING_PERCENT = 50
const LOOK_MS = 200

/**
 * Keeps the garbage of a long command small. V8 sizes its heap by all memory of the machine, and
 * not by what a broker leaves of it.
 *
 * The space for new objects would grow to 128 MiB, and with it the buffers that
 * wait for its collection. A thread that starts sets that flag back, so it is set at every look.
 *
 * The space for old objects would reach four times what is alive, in each worker too. Without
 * workers it may, because the further collections cost a restore into a cluster a quarter more time.
 *
 * @returns what gives the process V8's own settings back
 */
export function limitHeap(): () => void {
  // A short command need not load the module.
  let v8: typeof V8 | undefined
  const loaded = (): typeof V8 => (v8 ??= nodeRequire('node:v8') as typeof V8)
  const onWorker = (): void =>
    loaded().setFlagsFromString(`--heap-growing-percent=${GROWING_PERCENT}`)
  process.once('worker', onWorker)
  const timer = setInterval(() => {
    const young = loaded()
      .getHeapSpaceStatistics()
      .find((it) => it.space_name === 'new_space')
    if ((young?.space_size ?? 0) >= ENOUGH_YOUNG_BYTES)
      loaded().setFlagsFromString('--semi-space-growth-factor=1')
  }, LOOK_MS).unref()
  return () => {
    clearInterval(timer)
    process.off('worker', onWorker)
    v8?.setFlagsFromString('--heap-growing-percent=0 --semi-space-growth-factor=2')
  }
}
