import tseslint from 'typescript-eslint'

const EXPORTED_VARIABLE = {
  selector: 'ExportNamedDeclaration > VariableDeclaration[kind!="const"]',
  message: 'The chunks of the command line import by value, so they would miss a change.',
}

// These match the first argument of an allocation. Typed arrays of a constant size are tables, which Node's functions do not get.
const SAFE_SIZE = '[arguments.0.value=0], [arguments.0.value>64]'
const MEMORY = '[arguments.0.callee.name=/ArrayBuffer$/], [arguments.0.property.name="buffer"]'
const CONSTANT = '[arguments.0.name=/^[A-Z_]+$/], [arguments.0.left.name=/^[A-Z_]+$/]'
const ARRAY_IN_HEAP = {
  selector: [
    `CallExpression[callee.object.name="Buffer"][callee.property.name=/^(alloc|allocUnsafeSlow)$/]:not(${SAFE_SIZE})`,
    'CallExpression[callee.object.name="Buffer"][callee.property.name="of"]',
    `NewExpression[callee.name="Uint8Array"][arguments.length=1]:not(${SAFE_SIZE}, ${MEMORY}, ${CONSTANT})`,
  ].join(', '),
  message:
    'Node can abort on a small array in the heap of V8. Use base/platform/allocation.ts or lastingCopy, and give a view its offset.',
}

export default tseslint.config(
  {
    ignores: ['.compiled', 'dist', 'node_modules', 'fixtures', 'tmp'],
  },
  {
    files: ['src/**/*.ts', 'test/**/*.ts', 'benchmarks/**/*.ts', 'scripts/**/*.ts', '*.ts'],
    extends: [...tseslint.configs.recommendedTypeChecked],
    languageOptions: {
      parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname },
    },
    rules: {
      '@typescript-eslint/switch-exhaustiveness-check': [
        'error',
        { considerDefaultExhaustiveForUnions: true },
      ],
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/no-non-null-assertion': 'error',
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true },
      ],
      '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_' }],
    },
  },
  {
    // A broker must not depend on what a test's fake timers replace: see src/base/platform/timers.ts.
    files: ['src/{base/collections,base/concurrency,client,server,storage}/**/*.ts'],
    rules: {
      'no-restricted-globals': [
        'error',
        ...['setTimeout', 'setInterval', 'setImmediate', 'clearTimeout', 'clearInterval'],
        ...['queueMicrotask', 'performance'],
      ],
      'no-restricted-imports': ['error', 'node:timers', 'node:timers/promises'],
    },
  },
  {
    // The engine is given the broker's clock. Used alone, it goes by `Date`.
    files: ['src/server/**/*.ts'],
    rules: { 'no-restricted-properties': ['error', { object: 'Date', property: 'now' }] },
  },
  {
    files: ['src/**/*.ts'],
    rules: {
      '@typescript-eslint/explicit-module-boundary-types': 'error',
      'no-restricted-syntax': ['error', EXPORTED_VARIABLE, ARRAY_IN_HEAP],
    },
  },
  {
    // The first makes the safe buffers. The second keeps very many small arrays, and only reads their bytes one by one.
    files: ['src/base/platform/allocation.ts', 'src/internal-topics/groups/known-commits.ts'],
    rules: { 'no-restricted-syntax': ['error', EXPORTED_VARIABLE] },
  },
)
