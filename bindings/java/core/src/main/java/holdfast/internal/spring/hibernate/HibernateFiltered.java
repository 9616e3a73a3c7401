// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.spring.hibernate.HibernateEntity.Plural;
import holdfast.internal.spring.hibernate.HibernateOrigin.Source;
import java.io.Serializable;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import org.hibernate.Hibernate;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.CollectionKey;
import org.hibernate.engine.spi.PersistenceContext;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.persister.collection.CollectionPersister;
import org.hibernate.type.IdentifierBagType;
import org.hibernate.type.Type;

/**
 * A loaded collection whose elements a query or a {@code @Filter} has chosen. An element that the session itself has
 * added or changed stays in it, even if the filter would not choose it.
 */
final class HibernateFiltered {
    final HibernateEntity owner;
    final Plural plural;
    /** Null before {@link #replace}. */
    Object replacement;

    private final SessionImplementor session;
    private final HibernateOrigin origin;
    private final CollectionPersister persister;
    private final Type elementType;
    private final List<Object> ownElements = new ArrayList<>();
    /** The elements that the filter chooses now, in the form of the second-level cache. */
    private final List<Object> chosen = new ArrayList<>();

    HibernateFiltered(SessionImplementor session, HibernateEntity owner, Plural plural, HibernateOrigin origin) {
        this.session = session;
        this.owner = owner;
        this.plural = plural;
        this.origin = origin;
        persister = session.getFactory()
                .getMappingMetamodel()
                .getCollectionDescriptor(plural.type().getRole());
        elementType = plural.type().getElementType(session.getFactory());
    }

    /**
     * @param present the collection that the filter gives now, or null if it finds no element
     * @param changed the entities whose rows a rival has changed
     */
    boolean differsFrom(PersistentCollection<?> present, Set<Object> changed) {
        HibernateValues values = new HibernateValues(session);
        if (present != null && values.haveSameElements(owner, plural, present)) return false;
        List<?> now = present == null ? List.of() : values.elements(plural.type(), present);
        List<Object> others = new ArrayList<>(values.elements(plural.type(), plural.value()));
        Set<?> found = Set.copyOf(now);
        var forms = others.iterator();
        for (Object each : HibernateValues.elementsOf(plural.value())) {
            if (found.contains(forms.next()) || changed.contains(HibernateValues.implementationOf(each))) continue;
            if (origin == null || !origin.isOwnWork(session, each)) continue;
            ownElements.add(each);
            forms.remove();
        }
        if (present != null) chosen.addAll(Arrays.asList((Object[]) present.disassemble(persister)));
        return !values.areSameElements(plural, others, now);
    }

    /** Only in a plain bag or set of entities does an element need no place. */
    boolean canBeReplaced() {
        boolean hasPlaces = persister.hasIndex() || plural.type() instanceof IdentifierBagType;
        return ownElements.isEmpty() || (!hasPlaces && elementType.isEntityType());
    }

    /** Gives the session a new collection for the owner's reload. A loop over the earlier one is not disturbed. */
    void replace() {
        PersistentCollection<?> earlier = (PersistentCollection<?>) plural.value();
        PersistenceContext context = session.getPersistenceContextInternal();
        Object key = context.getCollectionEntry(earlier).getLoadedKey();
        ownElements.forEach(each -> chosen.add(elementType.disassemble(each, session, owner.object)));
        PersistentCollection<?> fresh = plural.type().instantiate(session, persister, key);
        fresh.setOwner(owner.object);
        fresh.initializeFromCache(persister, chosen.toArray(Serializable[]::new), owner.object);
        fresh.afterInitialize();
        context.removeCollectionEntry(earlier);
        context.removeCollectionByKey(new CollectionKey(persister, key));
        earlier.unsetSession(session);
        HibernateInternals.origins(session)
                .put(context.addInitializedCollection(persister, fresh, key), originOf(fresh));
        replacement = fresh;
    }

    private HibernateOrigin originOf(Object fresh) {
        Collection<?> elements = HibernateValues.elementsOf(fresh);
        elements.forEach(Hibernate::initialize);
        List<?> found =
                elements.stream().filter(each -> !ownElements.contains(each)).toList();
        return HibernateOrigin.of(session, origin == null ? Source.PLAIN : origin.source(), found);
    }
}
