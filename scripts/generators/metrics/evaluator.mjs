// Evaluates the constant parts of TypeScript expressions without running them.
import ts from 'typescript'

/** The value of an expression that is known only at run time. */
export const UNKNOWN = Symbol('unknown')

/** Thrown when a value depends on a choice that has not been made: a loop's element, a function's caller, or a condition. */
class OpenChoice {
  constructor(node, options) {
    this.node = node
    this.options = options
  }
}

/**
 * Understands literals, templates, constants, destructuring, `for…of` loops over constant arrays, and parameters of functions that are
 * called by name. Each combination of elements, callers and branches is one outcome.
 */
export class Evaluator {
  /** All syntax nodes of the program. */
  nodes = []
  #checker
  #choices = new Map()

  constructor(program) {
    this.#checker = program.getTypeChecker()
    const visit = node => {
      this.nodes.push(node)
      ts.forEachChild(node, visit)
    }
    program.getSourceFiles().forEach(visit)
  }

  /** Calls `read`, which uses `evaluate`, once per combination of the choices that it depends on. Returns the results. */
  everyOutcome(read, choices = new Map()) {
    this.#choices = choices
    try {
      return [read()]
    } catch (open) {
      if (!(open instanceof OpenChoice)) throw open
      return open.options.flatMap(option => this.everyOutcome(read, new Map(choices).set(open.node, option)))
    }
  }

  evaluate(node) {
    if (ts.isStringLiteralLike(node)) return node.text
    if (ts.isIdentifier(node))
      return node.text === 'undefined' ? undefined : this.#valueOf(this.#checker.getSymbolAtLocation(node))
    if (ts.isAsExpression(node) || ts.isSatisfiesExpression(node) || ts.isParenthesizedExpression(node))
      return this.evaluate(node.expression)
    if (ts.isArrayLiteralExpression(node)) return node.elements.map(element => this.evaluate(element))
    if (ts.isObjectLiteralExpression(node)) return this.#object(node)
    if (ts.isPropertyAccessExpression(node)) return memberOf(this.evaluate(node.expression), node.name.text)
    if (ts.isConditionalExpression(node))
      return this.evaluate(this.#choose(node, [node.whenTrue, node.whenFalse]))
    if (ts.isBinaryExpression(node) && node.operatorToken.kind === ts.SyntaxKind.AmpersandAmpersandToken)
      return this.evaluate(node.right)
    if (!ts.isTemplateExpression(node)) return UNKNOWN
    const parts = node.templateSpans.flatMap(({ expression, literal }) => [
      this.evaluate(expression),
      literal.text
    ])
    return parts.includes(UNKNOWN) ? UNKNOWN : node.head.text + parts.join('')
  }

  #object({ properties }) {
    const object = {}
    for (const property of properties) {
      if (ts.isSpreadAssignment(property)) {
        const spread = this.evaluate(property.expression)
        if (spread === UNKNOWN) return UNKNOWN
        Object.assign(object, spread)
      } else if (property.name.text === undefined) return UNKNOWN
      else if (ts.isShorthandPropertyAssignment(property))
        object[property.name.text] = this.#valueOf(this.#checker.getShorthandAssignmentValueSymbol(property))
      else object[property.name.text] = property.initializer ? this.evaluate(property.initializer) : UNKNOWN
    }
    return object
  }

  #valueOf(symbol) {
    return symbol?.valueDeclaration === undefined ? UNKNOWN : this.#declared(symbol.valueDeclaration)
  }

  #declared(declaration) {
    const { parent, initializer } = declaration
    if (ts.isParameter(declaration)) return this.#argument(declaration)
    if (ts.isBindingElement(declaration)) {
      const key = ts.isArrayBindingPattern(parent)
        ? parent.elements.indexOf(declaration)
        : (declaration.propertyName ?? declaration.name).text
      return declaration.dotDotDotToken ? UNKNOWN : memberOf(this.#declared(parent.parent), key)
    }
    if (!ts.isVariableDeclaration(declaration) || !(parent.flags & ts.NodeFlags.Const)) return UNKNOWN
    if (!ts.isForOfStatement(parent.parent)) return initializer ? this.evaluate(initializer) : UNKNOWN
    const elements = this.evaluate(parent.parent.expression)
    return Array.isArray(elements) ? elements[this.#choose(declaration, [...elements.keys()])] : UNKNOWN
  }

  #argument(parameter) {
    const { parent } = parameter
    const call = this.#choices.get(parent) ?? this.#choose(parent, this.#callsOf(parent))
    if (call === UNKNOWN) return UNKNOWN
    const argument = call.arguments[parent.parameters.indexOf(parameter)] ?? parameter.initializer
    return argument && this.evaluate(argument)
  }

  /** Returns the calls of a named function: those in its own file and, if it is exported, those in other files. */
  #callsOf(callee) {
    const name = ts.isArrowFunction(callee)
      ? callee.parent.name
      : ts.isFunctionDeclaration(callee) && callee.name
    if (!name) return [UNKNOWN]
    const own = this.#checker.getSymbolAtLocation(name).valueDeclaration
    const isExported = ts.getCombinedModifierFlags(own) & ts.ModifierFlags.Export
    const calls = this.nodes.filter(node => {
      if (!ts.isCallExpression(node) || node.expression.text !== name.text) return false
      const [target] = this.#checker.getSymbolAtLocation(node.expression)?.declarations ?? []
      return target === own || (isExported && target !== undefined && ts.isImportSpecifier(target))
    })
    return calls.length === 0 ? [UNKNOWN] : calls
  }

  #choose(node, options) {
    if (!this.#choices.has(node)) throw new OpenChoice(node, options)
    return this.#choices.get(node)
  }
}

function memberOf(value, key) {
  return typeof value === 'object' && Object.hasOwn(value, key) ? value[key] : UNKNOWN
}
