using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Memory.Records;

/// <summary>A set of record insertions and deletions that is applied atomically.</summary>
/// <param name="Vnode">The hosted vnode that the change applies to, or null for this peer's own records, which are stored regardless of placement.</param>
/// <param name="Added">The records to add.</param>
/// <param name="Removed">The ids of the notes to delete.</param>
internal sealed record MemoryChange(int? Vnode, IReadOnlyList<SignedEnvelope> Added, IReadOnlyList<string> Removed);

/// <summary>Additional storage quota for an author, beyond the free quota.</summary>
/// <param name="Author">The author's peer id.</param>
/// <param name="Bytes">The additional quota, in bytes.</param>
/// <param name="Until">The time until which new notes can use the quota. Notes that are already stored remain after that time.</param>
internal sealed record StorageGrant(string Author, long Bytes, DateTimeOffset Until);

/// <summary>The persistent store for memory records. Implementations are thread-safe.</summary>
internal interface INoteStore
{
    /// <summary>
    /// Writes a change. Changes are applied in call order. The task completes once the change is on disk and, if the peer has a database, in that database too.
    /// </summary>
    /// <exception cref="Microsoft.Data.Sqlite.SqliteException">The change was not written, for example because the disk is full.</exception>
    /// <exception cref="Configuration.DatabaseException">The change was written to the local file but not yet to the peer's database.</exception>
    Task WriteAsync(MemoryChange change);

    /// <summary>Loads all records of a vnode, or this peer's own records if the vnode is null.</summary>
    IReadOnlyList<SignedEnvelope> Load(int? vnode);

    /// <summary>Returns records by id from a vnode, or from this peer's own records if the vnode is null. Missing records are omitted.</summary>
    IReadOnlyList<SignedEnvelope> Find(int? vnode, IReadOnlyList<string> ids);

    /// <summary>Returns records by vnode and id, up to a total size. Missing records and records beyond the size limit are omitted.</summary>
    IReadOnlyDictionary<string, SignedEnvelope> Find(IEnumerable<(int Vnode, string Id)> records, int maxBytes);

    /// <summary>Returns the number of stored bytes for each hosted vnode and author.</summary>
    IReadOnlyList<(int Vnode, string Author, long Bytes)> GetUsage();

    /// <summary>Returns a page of about 256 KiB of an author's hosted records, ordered by vnode and id.</summary>
    /// <param name="author">The author's peer id.</param>
    /// <param name="vnode">The vnode to start at.</param>
    /// <param name="after">The id to start after within that vnode, or an empty string to start at the first record.</param>
    IReadOnlyList<(int Vnode, SignedEnvelope Record)> GetByAuthor(string author, int vnode, string after);

    /// <summary>Stores a quota grant and deletes expired grants.</summary>
    Task GrantAsync(StorageGrant grant, DateTimeOffset now);

    /// <summary>Returns the stored quota grants, some of which may have expired.</summary>
    IReadOnlyList<StorageGrant> GetGrants();

    /// <summary>Deletes all records of a vnode that has been handed off to other peers.</summary>
    Task DropAsync(int vnode);
}
