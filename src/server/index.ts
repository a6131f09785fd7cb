/** The broker as a library: `kafkats/server`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Broker } from './broker.ts'
import type { BrokerOptions } from './broker-options.ts'

export {
  adopt,
  type AdoptedPartition,
  type AdoptedTopic,
  type Adoption,
  type AdoptOptions,
} from './adopt/adopt.ts'
export { Broker } from './broker.ts'
export type { BrokerOptions, TlsIdentity } from './broker-options.ts'
export { type BrokerSettings, withServerProperties } from './config/settings-file.ts'
export type { FailableApi } from './interceptors/failed-answers.ts'
export type { Clock } from './scheduling/clock.ts'
export type { FirstTopic, InitialTopic } from './broker-options.ts'
export {
  failNext,
  type InterceptedRequest,
  type Interception,
  type Interceptor,
  type Intervention,
} from './interceptors/interceptors.ts'
export type { Endpoint } from './network/listener.ts'
export type { SaslOptions } from './security/authentication.ts'
export {
  formatScramVerifier,
  scramVerifier,
  type ScramMechanism,
  type ScramVerifier,
} from './security/scram.ts'
export { parseUsers, type SaslUser } from './security/users.ts'
export type { MarkerHold } from './transactions/completion.ts'

/** Options of {@link startBroker}. */
export type StartOptions = Omit<BrokerOptions, 'dir'> & {
  /** The log directory, created if missing. Without it the broker uses a temporary directory that `close()` removes. */
  readonly dir?: string | undefined
}

/** For brokers that live for one test: creating 50 directories for a topic that is used once would be most of their work. */
const TEMPORARY_DEFAULTS = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
}

/**
 * Starts a broker, by default on a free port of 127.0.0.1, and resolves when it accepts connections and every partition can be
 * used. In a directory with more than a hundred partitions, the files of one that loses nothing are opened when it is first used, or soon after
 * the start; a partition that turns out to be damaged then is reported with {@link BrokerOptions.onOffline}.
 * {@link Broker.close}, or `await using`, stops it cleanly.
 */
export async function startBroker(options: StartOptions = {}): Promise<Broker> {
  const { port = 0, dir, brokerConfig, onClosed } = options
  if (dir !== undefined) return Broker.start({ ...options, dir, port })
  const temporary = mkdtempSync(join(tmpdir(), 'kafkats-'))
  const remove = (): void => rmSync(temporary, { recursive: true, force: true })
  try {
    return await Broker.start({
      ...options,
      dir: temporary,
      port,
      brokerConfig: { ...TEMPORARY_DEFAULTS, ...brokerConfig },
      onClosed: () => {
        remove()
        onClosed?.()
      },
    })
  } catch (error) {
    remove()
    throw error
  }
}
