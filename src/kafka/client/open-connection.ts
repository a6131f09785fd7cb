import { NodeConnection } from './node-connection.ts'

/** How a broker opens its connections to other nodes. A test cluster passes its own, with which it can cut the network. */
export type OpenConnection = typeof NodeConnection.open

export const openConnection: OpenConnection = (...target) => NodeConnection.open(...target)
