// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import java.util.stream.IntStream;
import org.hibernate.annotations.DynamicInsert;
import org.hibernate.metamodel.mapping.AttributeMapping;
import org.hibernate.metamodel.mapping.AttributeMetadata;
import org.hibernate.metamodel.mapping.ManagedMappingType;
import org.hibernate.type.ComponentType;
import org.hibernate.type.Type;
import org.springframework.core.annotation.AnnotationUtils;

/**
 * Tells a rival's change from what the database has made of the session's own writes. A column rounds a value or fills
 * in its default, and a formula follows other rows. In doubt, there was no rival.
 */
record HibernateRivals(HibernateValues values, HibernateEntity entity) {
    boolean haveChanged(Object[] present) {
        return IntStream.range(0, present.length).anyMatch(i -> haveChanged(i, present[i]));
    }

    boolean haveChanged(int attribute, Object present) {
        Type type = entity.persister.getPropertyTypes()[attribute];
        return differ(entity.persister.getAttributeMapping(attribute), type, entity.savedValues()[attribute], present);
    }

    private boolean differ(AttributeMapping attribute, Type type, Object known, Object present) {
        if (known == HibernateValues.UNFETCHED || present == HibernateValues.UNFETCHED) return false;
        if (type instanceof ComponentType embedded && attribute.getMappedType() instanceof ManagedMappingType parts) {
            Type[] types = embedded.getSubtypes();
            Object[] ofKnown = embedded.getPropertyValues(known);
            Object[] ofPresent = embedded.getPropertyValues(present);
            return IntStream.range(0, types.length)
                    .anyMatch(i -> differ(parts.getAttributeMapping(i), types[i], ofKnown[i], ofPresent[i]));
        }
        return !values.isSameButForRounding(type, known, present)
                && values.canCompare(type, known)
                && isAlwaysWritten(attribute.getAttributeMetadata(), known);
    }

    private boolean isAlwaysWritten(AttributeMetadata attribute, Object value) {
        if (!attribute.isInsertable() || !attribute.isUpdatable()) return false;
        return value != null || AnnotationUtils.findAnnotation(entity.object.getClass(), DynamicInsert.class) == null;
    }
}
