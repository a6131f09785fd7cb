/** Longest name of a user, in UTF-16 units. A longer one fails before any work is done. */
export const MAX_NAME_LENGTH = 256

/** The outcome of a client's token. */
export type SaslStep =
  /** The client must answer this token. */
  | { readonly kind: 'challenge'; readonly token: Buffer }
  /** The client has authenticated; the token is sent to it. */
  | { readonly kind: 'done'; readonly token: Buffer; readonly user: string }
  /** Authentication failed, or the token is not a message of the mechanism. `user` is only for the log. */
  | { readonly kind: 'failed'; readonly user: string | undefined }

/** The server's side of one authentication, from the first token to its end. */
export interface SaslExchange {
  /** The name whose password the token would try; undefined if it tries none. */
  nameTried(token: Buffer): string | undefined
  step(token: Buffer): SaslStep | Promise<SaslStep>
}
