using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Memory.Records;

/// <summary>A set of record insertions and deletions that is applied atomically.</summary>
/// <param name="Vnode">The hosted vnode that the change applies to, or null for this peer's own records, which are stored regardless of placement.</param>
/// <param name="Added">The records to add.</param>
/// <param name="Removed">The ids of the notes to delete.</param>
internal sealed record MemoryChange(int? Vnode, IReadOnlyList<SignedEnvelope> Added, IReadOnlyList<string> Removed);

/// <summary>Extra storage space that this peer grants to one author of notes, in addition to the free quota.</summary>
/// <param name="Author">The author's peer id.</param>
/// <param name="Bytes">The additional quota, in bytes.</param>
/// <param name="Until">The time until which new notes can use the quota. Notes that are already stored remain after that time.</param>
internal sealed record StorageGrant(string Author, long Bytes, DateTimeOffset Until);

/// <summary>The persistent store for memory records. Implementations are thread-safe.</summary>
internal interface INoteStore
{
    /// <summary>
    /// Writes a change. Changes are applied in call order. The task completes once the change is on disk. If the peer uses PostgreSQL, the task also waits
    /// until the change is stored there.
    /// </summary>
    /// <exception cref="Microsoft.Data.Sqlite.SqliteException">The change was not written, for example because the disk is full.</exception>
    /// <exception cref="Configuration.DatabaseException">The change was written to the local file but not yet to the peer's database.</exception>
    Task WriteAsync(MemoryChange change);

    /// <summary>Loads all records of a vnode (a partition of the distributed memory). If the vnode is null, loads this peer's own records.</summary>
    IReadOnlyList<SignedEnvelope> Load(int? vnode);

    /// <summary>
    /// Returns the records with the given ids from a vnode (a storage partition). If the vnode is null, looks among this peer's own records. Missing records
    /// are omitted.
    /// </summary>
    IReadOnlyList<SignedEnvelope> Find(int? vnode, IReadOnlyList<string> ids);

    /// <summary>
    /// Looks up records by vnode (storage partition) and id, until a total size is reached. Missing records and records beyond the size limit are omitted.
    /// </summary>
    IReadOnlyDictionary<string, SignedEnvelope> Find(IEnumerable<(int Vnode, string Id)> records, int maxBytes);

    /// <summary>Returns the storage that each author uses in each vnode (storage partition) that this peer hosts.</summary>
    IReadOnlyList<(int Vnode, string Author, StorageUsage Usage)> GetUsage();

    /// <summary>
    /// Returns one page, about 256 KiB, of the records that this peer stores for an author. The records are ordered by vnode (storage partition) and then by
    /// id.
    /// </summary>
    /// <param name="author">The author's peer id.</param>
    /// <param name="vnode">The vnode to start at.</param>
    /// <param name="after">The id to start after within that vnode, or an empty string to start at the first record.</param>
    IReadOnlyList<(int Vnode, SignedEnvelope Record)> GetByAuthor(string author, int vnode, string after);

    /// <summary>Stores a quota grant and deletes expired grants.</summary>
    Task GrantAsync(StorageGrant grant, DateTimeOffset now);

    /// <summary>Returns the stored quota grants, some of which may have expired.</summary>
    IReadOnlyList<StorageGrant> GetGrants();
}
