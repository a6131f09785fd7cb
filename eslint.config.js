import tseslint from 'typescript-eslint'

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
      'no-restricted-syntax': [
        'error',
        {
          selector: 'ExportNamedDeclaration > VariableDeclaration[kind!="const"]',
          message: 'The chunks of the command line import by value, so they would miss a change.',
        },
      ],
    },
  },
)
