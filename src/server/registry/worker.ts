/**
 * The entry point of the schema registry's worker thread, which server/registry/start.ts starts.
 */
import { type MessagePort, workerData } from 'node:worker_threads'
import { RegistryAccess } from './access.ts'
import { type BrokerCalls, connect, type RegistrySetup } from './thread-calls.ts'
import { deleteAll } from './deletion.ts'
import { RegistryEndpoint } from './endpoint.ts'
import { RegistryStore } from './store.ts'

const { setup, port } = workerData as { readonly setup: RegistrySetup; readonly port: MessagePort }

const broker: BrokerCalls = connect(port, {
  listen: async () => {
    await store.catchUp()
    return new RegistryEndpoint(store, new RegistryAccess(broker, setup)).listen()
  },
  reset: () => store.write(() => deleteAll(store)),
})
const store: RegistryStore = new RegistryStore(broker, setup)
