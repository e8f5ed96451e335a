using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Memory.Records;

/// <summary>Records to write and to delete, together or not at all.</summary>
/// <param name="Vnode">The vnode that this peer holds; null: this peer's own records, which it keeps whoever else has them.</param>
/// <param name="Added">New records.</param>
/// <param name="Removed">Ids of notes that are gone.</param>
internal sealed record MemoryChange(int? Vnode, IReadOnlyList<SignedEnvelope> Added, IReadOnlyList<string> Removed);

/// <summary>Room that an author has beyond what is free.</summary>
/// <param name="Author">Its peer id.</param>
/// <param name="Bytes">How much.</param>
/// <param name="Until">How long new notes may fill it. Those that are there stay.</param>
internal sealed record StorageGrant(string Author, long Bytes, DateTimeOffset Until);

/// <summary>Where the records of the memory are kept. Safe from any thread.</summary>
internal interface INoteStore
{
    /// <summary>Writes, in the order of the calls; completed once it is on the disk, and in the peer's database if it has one.</summary>
    /// <exception cref="Microsoft.Data.Sqlite.SqliteException">It is not written, as on a full disk.</exception>
    /// <exception cref="Configuration.DatabaseException">It is written here, and not yet in this peer's database.</exception>
    Task WriteAsync(MemoryChange change);

    /// <summary>All records of a vnode, or this peer's own.</summary>
    IReadOnlyList<SignedEnvelope> Load(int? vnode);

    /// <summary>Some records of a vnode, or of this peer's own; those that are not there are left out.</summary>
    IReadOnlyList<SignedEnvelope> Find(int? vnode, IReadOnlyList<string> ids);

    /// <summary>Some records of several vnodes, by their ids; those that are not there are left out, and so are the last ones beyond a size.</summary>
    IReadOnlyDictionary<string, SignedEnvelope> Find(IEnumerable<(int Vnode, string Id)> records, int maxBytes);

    /// <summary>The vnodes of which there are records, with their bytes by author.</summary>
    IReadOnlyList<(int Vnode, string Author, long Bytes)> Held();

    /// <summary>Records that this peer holds of an author, in the order of vnodes and ids, up to about 256 KiB.</summary>
    /// <param name="author">Whose.</param>
    /// <param name="vnode">From this vnode on.</param>
    /// <param name="after">And there after this id; empty: from the first one on.</param>
    IReadOnlyList<(int Vnode, SignedEnvelope Record)> OfAuthor(string author, int vnode, string after);

    /// <summary>Gives an author more room until a time, and deletes what was given until before now.</summary>
    Task GrantAsync(StorageGrant grant, DateTimeOffset now);

    /// <summary>The room that was given; some of it may be over.</summary>
    IReadOnlyList<StorageGrant> Grants();

    /// <summary>Deletes all records of a vnode, which others hold now.</summary>
    Task DropAsync(int vnode);
}
