import { startBroker, type Broker, type BrokerOptions } from '../../../src/server/index.ts'
import { atEndOfTest } from '../cleanup.ts'
import { RawClient } from './raw-client.ts'
import { temporaryDir } from '../dirs/temporary.ts'

/** A broker on its own directory that ends with the test. */
export async function served(options: Partial<BrokerOptions> = {}): Promise<Broker> {
  const broker = await startBroker({ dir: temporaryDir(), port: 0, ...options })
  atEndOfTest(() => broker.close())
  return broker
}

/** A connection to a broker that ends with the test; by default to a broker of its own. */
export async function connected(broker?: Broker): Promise<RawClient> {
  const client = await RawClient.connect((broker ?? (await served())).address.port)
  atEndOfTest(() => client.close())
  return client
}
