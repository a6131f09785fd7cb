/**
 * Lets a handler declare what its requests cost. The cost decides in which lane, or queue of the
 * scheduler, a request waits when the event loop is busy (server/scheduling/lanes.ts).
 */

/**
 * The most elements in a request that counts as small. An element is an item of any array in a
 * message.
 */
export const FEW_ELEMENTS = 100
/** The number of elements above which even simple work takes a good part of a time slice. */
export const MANY_ELEMENTS = 1000
/** The approximate size of one element, such as a partition, in a message. */
export const ELEMENT_BYTES = 32

/**
 * The cost of an API's requests in time and memory, where their size does not show it. A handler
 * declares these facts, and server/scheduling/request-admission.ts chooses lanes and limits from
 * them. An API whose work is proportional to the size of its requests needs none.
 */
export interface RequestCost<Request> {
  /** The most elements that a request may have in all its arrays together. The default is 10,000. */
  readonly maxElements?: number
  /**
   * Whether requests list partitions or topics, so that `kafkats.max.request.partitions` limits
   * their elements instead.
   */
  readonly namesPartitions?: boolean
  /**
   * Whether requests wait for other clients, as Fetch does, and drop most of their decoded body
   * first. Such requests are exempt from the limit on concurrent large requests and from the
   * `ElementBudget`.
   */
  readonly waitsForOthers?: boolean
  /**
   * Whether nothing refers to a request's byte fields once the response is built. The frame's
   * memory is then reused for another client's request, so a handler that did keep a view would see
   * that client's data.
   */
  readonly keepsNoBytes?: boolean
  /**
   * Whether a short request may have a long response whose size cannot be estimated. The request's
   * lane then starts no other request until the response is built. Do not combine this with
   * `responseBytes` or `listsAll`, because it would pause the lane in which they make the request
   * wait.
   */
  readonly mayListMuch?: boolean
  /**
   * Estimates the size of the response. A short request for a long response waits with the long
   * requests.
   */
  readonly responseBytes?: (request: Request, apiVersion: number) => number
  /** Whether a request is expensive however short it is. Such requests share one lane of their API. */
  readonly takesLong?: (request: Request, apiVersion: number) => boolean
  /** Whether a request goes through all topics, groups or the like. Such requests run one at a time. */
  readonly listsAll?: (request: Request, apiVersion: number) => boolean
  /** Counts the elements that a request stands for without listing them, such as those of a fetch session. */
  readonly impliedElements?: (request: Request) => number
}
