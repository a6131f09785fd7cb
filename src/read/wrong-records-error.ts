import { InvalidInputError } from '../base/errors.ts'

/**
 * Thrown when a read finds that its result is wrong, possibly including the records that it has
 * already delivered. An export then keeps none of them. The class is not public, so it has its
 * parent's name.
 */
export class WrongRecordsError extends InvalidInputError {
  override readonly name = 'InvalidInputError'
}
