import type { FileSystem } from '../../storage/index.ts'

/**
 * The services that `append`, `import` and `copy` need from the command line, which alone knows the
 * terminal and the signals of the process.
 */
export interface AppendContext {
  /** A signal that aborts at Ctrl-C or SIGTERM, once `deferSignals` has been called. */
  readonly signal: AbortSignal
  /** Keeps signals from ending the process. An append calls it before its first write. */
  readonly deferSignals: () => void
  /** Wraps a feed to a cluster, so that it ends soon after a signal even if a broker is silent. */
  readonly interruptible: <Sink>(
    feed: (sink: Sink) => Promise<void>,
  ) => (sink: Sink) => Promise<void>
  /** Opens the file system of a dry run, which keeps its changes in memory. The context closes it. */
  readonly openDryRun: () => FileSystem
  /** Shows a progress line while `work` runs. `work` reports the bytes of input that it has read. */
  readonly withProgress: <T>(
    line: {
      readonly text: string
      readonly totalBytes: number | undefined
      readonly isHidden: boolean
    },
    work: (onProgress: (doneBytes: number) => void) => Promise<T>,
  ) => Promise<T>
  readonly onNote: (text: string) => void
}
