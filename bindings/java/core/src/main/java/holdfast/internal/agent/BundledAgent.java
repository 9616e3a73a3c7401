// SPDX-License-Identifier: MIT
package holdfast.internal.agent;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;

import holdfast.internal.base.Platform;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.AclEntry;
import java.nio.file.attribute.AclEntryFlag;
import java.nio.file.attribute.AclEntryPermission;
import java.nio.file.attribute.AclEntryType;
import java.nio.file.attribute.AclFileAttributeView;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.security.DigestInputStream;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.List;

/**
 * Unpacks the agent of a jar for one start. Windows cannot delete a running program, so all starts of a user share one
 * copy, which stays in {@code java.io.tmpdir/holdfast-USER-HASH}.
 *
 * <p>The copy is written in a new scratch folder and then renamed, so no other start sees half of it.
 */
final class BundledAgent implements AutoCloseable {
    private static final String RESOURCE = "/holdfast-" + Platform.CLASSIFIER;
    private static final String FILE_NAME = Platform.IS_WINDOWS ? "holdfast.exe" : "holdfast";
    private static final int HASH_DIGITS_IN_NAME = 16;

    private final String hash;
    private final Path scratch;

    BundledAgent() throws IOException {
        hash = hashOf(openResource());
        scratch = Files.createTempDirectory("holdfast");
    }

    static boolean exists() {
        return BundledAgent.class.getResource(RESOURCE) != null;
    }

    /** Returns a file with the jar's bytes that no other user can change. Start it before {@link #close}. */
    Path unpack() throws IOException {
        UserPrincipal user = Files.getOwner(scratch); // in a container, the user may have no name in user.name
        Path shared = folderOf(user).resolve(FILE_NAME);
        try {
            claim(shared.getParent(), user);
        } catch (IOException e) {
            return writeScratchCopy(user); // another user must not be able to stop this program by taking the name
        }
        if (isIntact(shared, user)) return shared;
        Path fresh = writeScratchCopy(user);
        try {
            if (!isIntact(shared, user)) Files.move(fresh, shared, ATOMIC_MOVE);
            return shared;
        } catch (IOException e) {
            return isIntact(shared, user) ? shared : fresh; // on Windows, another start's running copy is in the way
        }
    }

    /** Removes the scratch folder. */
    @Override
    public void close() {
        scratch.resolve(FILE_NAME).toFile().delete();
        scratch.toFile().delete();
    }

    private Path folderOf(UserPrincipal user) {
        String name = user.getName().replaceAll("[^A-Za-z0-9]", "_");
        return scratch.resolveSibling("holdfast-" + name + "-" + hash.substring(0, HASH_DIGITS_IN_NAME));
    }

    /** Makes sure that the folder exists, is the user's own, and is closed to all others. */
    private static void claim(Path folder, UserPrincipal user) throws IOException {
        try {
            Files.createDirectory(folder);
        } catch (FileAlreadyExistsException e) {
            // The check below tells whose it is.
        }
        boolean isOwn = Files.isDirectory(folder, NOFOLLOW_LINKS) && isOwner(user, folder);
        if (!isOwn) throw new IOException(folder + " is not a folder of " + user.getName());
        restrict(folder, user);
    }

    private boolean isIntact(Path file, UserPrincipal user) {
        try {
            boolean isOwn = Files.isRegularFile(file, NOFOLLOW_LINKS) && isOwner(user, file);
            return isOwn && Files.isExecutable(file) && hash.equals(hashOf(Files.newInputStream(file)));
        } catch (IOException e) {
            return false;
        }
    }

    private static boolean isOwner(UserPrincipal user, Path path) throws IOException {
        return user.equals(Files.getOwner(path, NOFOLLOW_LINKS));
    }

    private Path writeScratchCopy(UserPrincipal user) throws IOException {
        Path file = scratch.resolve(FILE_NAME);
        restrict(scratch, user);
        try (InputStream packed = openResource()) {
            Files.copy(packed, file);
        }
        restrict(file, user);
        return file;
    }

    /** Gives the user all rights, and takes them from everybody else. */
    private static void restrict(Path path, UserPrincipal user) throws IOException {
        if (!Platform.IS_WINDOWS) {
            Files.setPosixFilePermissions(path, PosixFilePermissions.fromString("rwx------"));
            return;
        }
        AclEntry.Builder entry = AclEntry.newBuilder()
                .setType(AclEntryType.ALLOW)
                .setPrincipal(user)
                .setPermissions(AclEntryPermission.values());
        if (Files.isDirectory(path)) entry.setFlags(AclEntryFlag.FILE_INHERIT);
        Files.getFileAttributeView(path, AclFileAttributeView.class).setAcl(List.of(entry.build()));
    }

    private static InputStream openResource() throws IOException {
        InputStream packed = BundledAgent.class.getResourceAsStream(RESOURCE);
        if (packed == null) throw new IOException("cannot read " + RESOURCE + " from the class path");
        return packed;
    }

    /** Reads and closes the stream. */
    private static String hashOf(InputStream stream) throws IOException {
        try (stream) {
            MessageDigest digest = MessageDigest.getInstance("SHA-256");
            new DigestInputStream(stream, digest).transferTo(OutputStream.nullOutputStream());
            return HexFormat.of().formatHex(digest.digest());
        } catch (NoSuchAlgorithmException e) {
            throw new IOException(e);
        }
    }
}
