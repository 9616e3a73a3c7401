// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import java.sql.Blob;
import java.sql.Clob;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.stream.IntStream;
import org.hibernate.metamodel.mapping.AttributeMapping;
import org.hibernate.metamodel.mapping.ManagedMappingType;
import org.hibernate.type.ComponentType;
import org.hibernate.type.Type;

/**
 * Finds the changes of a rival that an update of the entity would overwrite. Each difference in a column that Hibernate
 * updates counts as one, unless the column has rounded what the session itself has written.
 */
record HibernateRivals(HibernateValues values, HibernateEntity entity) {
    /** Leaves out large objects, so as not to read them at each lock. */
    boolean haveChanged(Object[] present) {
        return IntStream.range(0, present.length)
                .filter(i -> !(present[i] instanceof Blob || present[i] instanceof Clob))
                .anyMatch(i -> haveChanged(i, present[i]));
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
        if (!attribute.getAttributeMetadata().isUpdatable() || values.isSame(type, known, present)) return false;
        if (haveSameContent(known, present)) return false;
        return !(HibernateInternals.historyOf(values.session()).hasWritten(entity)
                && values.isSameButForRounding(type, known, present));
    }

    /** It is false for a large object that cannot be read again. */
    private static boolean haveSameContent(Object known, Object present) {
        try {
            return switch (known) {
                case Blob one when present instanceof Blob other -> Arrays.equals(bytesOf(one), bytesOf(other));
                case Clob one when present instanceof Clob other -> textOf(one).equals(textOf(other));
                case null, default -> false;
            };
        } catch (SQLException | RuntimeException e) {
            return false;
        }
    }

    private static byte[] bytesOf(Blob blob) throws SQLException {
        return blob.length() == 0 ? new byte[0] : blob.getBytes(1, Math.toIntExact(blob.length()));
    }

    private static String textOf(Clob clob) throws SQLException {
        return clob.length() == 0 ? "" : clob.getSubString(1, Math.toIntExact(clob.length()));
    }
}
