/**
 * The APIs with which hanging transactions are found and aborted (KIP-664). Kafka 3.0 has them all.
 * Each is an exchange: a request, its response, and the versions in which they may be sent
 * (kafka/client/exchanges.ts).
 */
import { DESCRIBE_PRODUCERS_REQUEST } from '../../../kafka/protocol/messages/describe-producers-request.ts'
import { DESCRIBE_PRODUCERS_RESPONSE } from '../../../kafka/protocol/messages/describe-producers-response.ts'
import { DESCRIBE_TRANSACTIONS_REQUEST } from '../../../kafka/protocol/messages/describe-transactions-request.ts'
import { DESCRIBE_TRANSACTIONS_RESPONSE } from '../../../kafka/protocol/messages/describe-transactions-response.ts'
import { LIST_TRANSACTIONS_REQUEST } from '../../../kafka/protocol/messages/list-transactions-request.ts'
import { LIST_TRANSACTIONS_RESPONSE } from '../../../kafka/protocol/messages/list-transactions-response.ts'
import { WRITE_TXN_MARKERS_REQUEST } from '../../../kafka/protocol/messages/write-txn-markers-request.ts'
import { WRITE_TXN_MARKERS_RESPONSE } from '../../../kafka/protocol/messages/write-txn-markers-response.ts'

export const DESCRIBE_PRODUCERS = {
  request: DESCRIBE_PRODUCERS_REQUEST,
  response: DESCRIBE_PRODUCERS_RESPONSE,
  lastVersion: 0,
} as const
export const DESCRIBE_TRANSACTIONS = {
  request: DESCRIBE_TRANSACTIONS_REQUEST,
  response: DESCRIBE_TRANSACTIONS_RESPONSE,
  lastVersion: 0,
} as const
export const LIST_TRANSACTIONS = {
  request: LIST_TRANSACTIONS_REQUEST,
  response: LIST_TRANSACTIONS_RESPONSE,
  lastVersion: 1,
} as const
export const WRITE_TXN_MARKERS = {
  request: WRITE_TXN_MARKERS_REQUEST,
  response: WRITE_TXN_MARKERS_RESPONSE,
  lastVersion: 1,
} as const

/**
 * The maximum number of items in one request. A broker builds a whole response in memory, and a
 * kafkats broker closes the connection of a request that names too many.
 */
const MAX_ITEMS = 2000

/** Sends a list in as many requests as it needs, one after the other, and joins the lists of the responses. */
export async function inRequests<Item, Answer>(
  items: readonly Item[],
  send: (items: readonly Item[]) => Promise<readonly Answer[]>,
): Promise<Answer[]> {
  const answers: (readonly Answer[])[] = []
  for (let at = 0; at < items.length; at += MAX_ITEMS) {
    answers.push(await send(items.slice(at, at + MAX_ITEMS)))
  }
  return answers.flat()
}
