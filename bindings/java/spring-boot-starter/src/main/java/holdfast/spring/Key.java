// SPDX-License-Identifier: MIT
package holdfast.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.context.expression.BeanFactoryResolver;
import org.springframework.context.expression.MethodBasedEvaluationContext;
import org.springframework.core.DefaultParameterNameDiscoverer;
import org.springframework.core.ParameterNameDiscoverer;
import org.springframework.expression.EvaluationException;
import org.springframework.expression.ParseException;
import org.springframework.expression.PropertyAccessor;
import org.springframework.expression.TypedValue;
import org.springframework.expression.spel.ExpressionState;
import org.springframework.expression.spel.SpelNode;
import org.springframework.expression.spel.ast.CompoundExpression;
import org.springframework.expression.spel.ast.OpPlus;
import org.springframework.expression.spel.ast.Projection;
import org.springframework.expression.spel.ast.PropertyOrFieldReference;
import org.springframework.expression.spel.ast.Selection;
import org.springframework.expression.spel.ast.SpelNodeImpl;
import org.springframework.expression.spel.ast.VariableReference;
import org.springframework.expression.spel.standard.SpelExpression;
import org.springframework.expression.spel.standard.SpelExpressionParser;
import org.springframework.expression.spel.support.ReflectivePropertyAccessor;
import org.springframework.expression.spel.support.StandardEvaluationContext;
import org.springframework.util.CollectionUtils;

/**
 * A SpEL expression of an annotation. SpEL alone would turn a misspelt parameter or a null into the text "null", and an
 * arbitrary object into an address that differs on each machine. This class refuses all three.
 */
final class Key {
    private static final ParameterNameDiscoverer PARAMETERS = new DefaultParameterNameDiscoverer();
    private static final String QUOTES = "put text into single quotes, as in \"'order:' + #id\"";

    private final Method method;
    private final SpelExpression expression;
    private final BeanFactoryResolver beans;
    /** All calls share it, so that it keeps its cache of getters. */
    private final List<PropertyAccessor> accessors = List.of(new ReflectivePropertyAccessor());

    private final boolean namesLocks;

    /** Throws IllegalArgumentException if the expression cannot work for this method. */
    Key(String text, Method method, BeanFactory beans, boolean namesLocks) {
        this.namesLocks = namesLocks;
        this.method = method;
        this.beans = new BeanFactoryResolver(beans);
        expression = parse(text);
        checkVariables(expression.getAST(), variables().keySet());
        checkWords(expression.getAST());
        checkOperands(expression.getAST());
    }

    /** Returns the name that the expression gives, or the names in its collection. */
    List<String> names(Object[] arguments) {
        try {
            Object value = evaluate(arguments);
            Collection<?> elements = elementsOf(value);
            if (elements == null) return List.of(nameOf(value));
            if (elements.isEmpty()) throw new IllegalArgumentException("it is an empty collection");
            return elements.stream().map(Key::nameOf).toList();
        } catch (EvaluationException | IllegalArgumentException e) {
            throw failure(e);
        }
    }

    String name(Object[] arguments) {
        try {
            return nameOf(evaluate(arguments));
        } catch (EvaluationException | IllegalArgumentException e) {
            throw failure(e);
        }
    }

    byte[] bytes(Object[] arguments) {
        try {
            Object value = evaluate(arguments);
            return value instanceof byte[] bytes ? bytes : textOf(value).getBytes(UTF_8);
        } catch (EvaluationException | IllegalArgumentException e) {
            throw failure(e);
        }
    }

    private Object evaluate(Object[] arguments) {
        StandardEvaluationContext context = new MethodBasedEvaluationContext(null, method, arguments, PARAMETERS);
        context.setBeanResolver(beans);
        context.setPropertyAccessors(accessors);
        return expression.getValue(context);
    }

    /** One name for a whole list would let calls that share only some of its elements run together. */
    private void checkJoined(Class<?> type) {
        boolean hasElements =
                type.isArray() || Collection.class.isAssignableFrom(type) || Map.class.isAssignableFrom(type);
        if (!namesLocks || !hasElements) return;
        throw new IllegalArgumentException(
                "its key joins text with a collection, which gives one name for all elements; "
                        + "for a lock on each, write \"#ids.!['product:' + #this]\", or else join #ids.toString()");
    }

    private IllegalArgumentException failure(RuntimeException cause) {
        return new IllegalArgumentException(place() + " cannot be used: " + cause.getMessage(), cause);
    }

    private String place() {
        return "the expression \"" + expression.getExpressionString() + "\" of " + Methods.nameOf(method);
    }

    private static String nameOf(Object value) {
        String name = textOf(value);
        if (name.isEmpty()) throw new IllegalArgumentException("it is empty");
        return name;
    }

    private static String textOf(Object value) {
        if (value == null) throw new IllegalArgumentException("it is null, or a part of it is");
        Collection<?> elements = elementsOf(value);
        if (elements != null) return elements.stream().map(Key::textOf).collect(Collectors.joining(","));
        String text = value.toString();
        if (text.equals(value.getClass().getName() + "@" + Integer.toHexString(value.hashCode()))) {
            throw new IllegalArgumentException(value.getClass() + " has no toString(); use one of its properties");
        }
        return text;
    }

    /** Returns null unless the value is a collection or an array. */
    private static Collection<?> elementsOf(Object value) {
        if (value instanceof Collection<?> collection) return collection;
        return value != null && value.getClass().isArray() ? CollectionUtils.arrayToList(value) : null;
    }

    private static SpelExpression parse(String text) {
        if (text.isBlank()) throw new IllegalArgumentException("its key is empty");
        try {
            return new SpelExpressionParser().parseRaw(text);
        } catch (ParseException e) {
            throw new IllegalArgumentException("\"" + text + "\" is no SpEL expression; " + QUOTES, e);
        }
    }

    /** Kotlin gives no name to the last parameter of a suspend function. */
    private Map<String, Class<?>> variables() {
        String[] names = PARAMETERS.getParameterNames(method);
        Map<String, Class<?>> variables = new HashMap<>(Map.of("#this", Object.class));
        for (int i = 0; i < method.getParameterCount(); i++) {
            Class<?> type = method.getParameterTypes()[i];
            variables.putAll(Map.of("#p" + i, type, "#a" + i, type));
            if (names != null && i < names.length) variables.put("#" + names[i], type);
        }
        return variables;
    }

    private static void checkVariables(SpelNode node, Set<String> variables) {
        if (node instanceof VariableReference && !variables.contains(node.toStringAST())) {
            throw new IllegalArgumentException(node.toStringAST() + " is no parameter of it; check the spelling, and "
                    + "compile with -parameters or write #p0 for the first one");
        }
        for (int i = 0; i < node.getChildCount(); i++) checkVariables(node.getChild(i), variables);
    }

    /** Refuses a bare word, which SpEL would take for a property of the root object. There is none. */
    private static void checkWords(SpelNode node) {
        if (node instanceof PropertyOrFieldReference) {
            throw new IllegalArgumentException("SpEL does not know the word " + node.toStringAST() + "; " + QUOTES);
        }
        if (node instanceof Projection || node instanceof Selection) return;
        int roots = node instanceof CompoundExpression ? 1 : node.getChildCount();
        for (int i = 0; i < roots; i++) checkWords(node.getChild(i));
    }

    /** Puts a check around each operand of a plus. SpEL has no hook for that, so this changes the parsed tree. */
    private void checkOperands(SpelNode node) {
        for (int i = 0; i < node.getChildCount(); i++) checkOperands(node.getChild(i));
        if (!(node instanceof OpPlus)) return;
        SpelNodeImpl[] operands = (SpelNodeImpl[]) new DirectFieldAccessor(node).getPropertyValue("children");
        for (SpelNode operand : operands) checkJoined(variables().getOrDefault(operand.toStringAST(), Object.class));
        Arrays.setAll(operands, i -> new CheckedOperand(operands[i]));
    }

    private final class CheckedOperand extends SpelNodeImpl {
        CheckedOperand(SpelNodeImpl operand) {
            super(operand.getStartPosition(), operand.getEndPosition(), operand);
        }

        @Override
        public TypedValue getValueInternal(ExpressionState state) {
            TypedValue value = children[0].getValueInternal(state);
            textOf(value.getValue());
            checkJoined(value.getValue().getClass());
            return value;
        }

        @Override
        public String toStringAST() {
            return children[0].toStringAST();
        }
    }
}
