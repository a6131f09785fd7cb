import { InvalidInputError } from '../../base/errors.ts'

/** A read has found that its result is wrong, maybe also in the records that it has given already. An export keeps none of them. */
export class WrongRecordsError extends InvalidInputError {
  override readonly name = 'InvalidInputError'
}
