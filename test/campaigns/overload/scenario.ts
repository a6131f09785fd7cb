import type { MiniController } from '../../support/kafka/mini-controller.ts'

/** What a scenario found, in a few words. */
export type Outcome = string

/** A load on a broker that is started for it on 127.0.0.1. It fails by throwing. */
export interface Scenario {
  readonly name: string
  /** The broker requires SASL. */
  readonly sasl?: boolean
  /** The broker requires TLS. */
  readonly tls?: boolean
  /** The broker serves metrics, on the port that `run` gets as its third argument. */
  readonly metrics?: boolean
  /** It serves a schema registry there instead. */
  readonly registry?: boolean
  /** Runs against an earlier broker on the same log directory, which is then killed. */
  readonly beforeKill?: (port: number, logDir: string) => Promise<void>
  /** After {@link beforeKill} the log directory is served with `--read-only`. */
  readonly readOnly?: boolean
  /** `log.retention.check.interval.ms`, in place of five minutes. */
  readonly retentionCheckMs?: number
  /** The broker is node 2 of a cluster, whose metadata this function writes before the start. */
  readonly cluster?: (controller: MiniController, work: string) => void
  /** @param root the log directory, below `/proc/PID/root` of the broker */
  readonly run: (port: number, logDir: string, httpPort: number) => Promise<Outcome>
}

/** A scenario of the catalogue. Each exercises one guard of the broker, and a new one needs a new guard. */
export interface Attack extends Scenario {
  /** The budget, limit or lane that keeps this load from harming other clients. */
  readonly guard: string
  /** What the clients do. */
  readonly load: string
}
