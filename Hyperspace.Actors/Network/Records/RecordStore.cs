using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Network.Records;

/// <summary>The effects of one transaction of the <see cref="RecordStore"/>.</summary>
internal sealed class RecordCommit
{
    /// <summary>The rows that were added.</summary>
    public List<RecordHeader> Added { get; } = [];

    /// <summary>The rows that were deleted. A record whose status changed is both deleted and added.</summary>
    public List<RecordHeader> Deleted { get; } = [];

    /// <summary>The records that the circle's policy or the author's quota excludes.</summary>
    public List<RecordHeader> Rejected { get; } = [];

    /// <summary>The records that were skipped, because they have expired, or their slot holds the same or a later version.</summary>
    public List<RecordHeader> Outdated { get; } = [];

    /// <summary>The IDs of the circles whose members may hold records that this peer excluded or lost before, and needs now.</summary>
    public HashSet<string> Revised { get; } = [];

    /// <summary>The number of history records that were evicted.</summary>
    public int Evicted { get; set; }

    /// <summary>Whether text was deleted on request, so that its traces must be erased.</summary>
    public bool DeletesText { get; set; }
}

/// <summary>
/// Stores this peer's signed records of every audience, and the records of its circles, in <c>records.db</c>. It holds the latest version of each author's
/// slot, with the status that the <see cref="CirclePolicy"/> gives it. Features use <see cref="RecordExchange"/>. This type is thread-safe.
/// </summary>
/// <param name="path">The path of the file, which is opened on first use, or <see cref="SqliteFile.InMemory"/>.</param>
/// <param name="self">This peer's ID.</param>
/// <param name="time">The clock by which records expire.</param>
/// <param name="createMirror">Creates the writer that copies the rows to PostgreSQL, or null to use only the file.</param>
internal sealed class RecordStore(string path, string self, TimeProvider time, Func<StoreOutboxWriter>? createMirror = null) : IDisposable
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "records.db";

    // The RecordStatus values Private and Accepted.
    private const string IsVisible = "status <= 0";

    // The RecordStatus values Accepted and Pending.
    private const string IsServed = "status IN (0, 1)";

    // The RecordStatus value Withheld.
    private const string IsWithheld = "status = 2";

    private const string OfAuthor = "INDEXED BY records_by_author WHERE circle <> '' AND circle = $0 AND author = $1";

    private const int DeletionsPerCommit = 10_000;

    private readonly Lock _gate = new();
    private readonly SqliteDatabase _database = new(path, RecordTable.Schema) { CreateMirror = createMirror };
    private readonly Dictionary<string, CirclePolicy> _policies = [];
    private Dictionary<string, CircleAuthors>? _circles;
    private bool _hasNewCircles;
    private long _version;

    /// <summary>Raised after each transaction, before any other thread sees its effects. Handlers must not block or call the store.</summary>
    public event Action<RecordCommit>? Committed;

    /// <summary>A number that grows before any thread can see a change of the records. Reading it takes no lock.</summary>
    public long Version => Volatile.Read(ref _version);

    /// <inheritdoc cref="RecordLimits.MaxAuthorBytes"/>
    public long MaxAuthorBytes { get; init; } = RecordLimits.MaxAuthorBytes;

    /// <inheritdoc cref="RecordLimits.MaxHistoryBytes"/>
    public long MaxHistoryBytes { get; init; } = RecordLimits.MaxHistoryBytes;

    private SqliteStatements File => _database.Writer;

    private long NowMs => time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Returns whether an exception is a failure of the disk or the database.</summary>
    public static bool IsFailure(Exception e) =>
        e is SqliteException or DatabaseException or IOException or UnauthorizedAccessException or ObjectDisposedException;

    /// <summary>Sets the circles that this peer has not left. The next read or write first updates the status of their records, or fails.</summary>
    public void SetCircles(IEnumerable<CircleAuthors> circles)
    {
        lock (_gate)
        {
            _circles = circles.ToDictionary(circle => circle.CircleId);
            _hasNewCircles = true;
            Interlocked.Increment(ref _version);
        }
    }

    /// <summary>Returns a circle's policy.</summary>
    public CirclePolicy GetPolicy(string circleId) => WithFile(_ => GetOrLoadPolicy(circleId));

    /// <summary>
    /// Stores the records that this peer has just signed: all of them, or none if one is rejected. All but history and vectors are flushed to disk.
    /// </summary>
    public RecordCommit Write(IReadOnlyList<SignedEnvelope> records)
    {
        var isSynced = records.Any(record => RecordTable.GetQuota(record.Type) == RecordQuota.Author);
        return WithFile(_ => Commit(commit => Put(records, commit, isOwnWrite: true), isAtomic: true, isSynced));
    }

    /// <summary>Stores verified records from a member. A record is skipped if its slot holds a later version. Lists and rulings are flushed to disk.</summary>
    public RecordCommit Import(IReadOnlyList<SignedEnvelope> records)
    {
        // A member that leaves sends its list only until one member has it. Without the list, no peer accepts that member's records again.
        var isSynced = records.Any(record => CirclePolicy.ControlTypes.Contains(record.Type));
        return WithFile(_ => Commit(commit => Put(records, commit, isOwnWrite: false), isSynced: isSynced));
    }

    /// <summary>Waits until PostgreSQL has the committed records, if the peer uses it.</summary>
    public Task FlushAsync() => _database.FlushAsync();

    /// <summary>Deletes private or public records from this peer only, without a tombstone. Circle records stay, because members would return them.</summary>
    public void Discard(IReadOnlyList<string> ids) =>
        WithFile(file =>
            Commit(
                commit =>
                {
                    var headers = ids.SelectMany(id => file.Headers("WHERE id = $0", Convert.FromHexString(id))).ToList();
                    foreach (var header in headers.Where(header => header.Audience.CircleId is null))
                    {
                        Delete(header, commit);
                    }
                },
                isSynced: true
            )
        );

    /// <summary>Deletes the private tombstones that earlier versions stored, which count against the quota.</summary>
    public void DeletePrivateTombstones()
    {
        var tombstones = $"SELECT position FROM records {RecordTable.OfTypes([EnvelopeTypes.Tombstone])} AND circle = '' AND audience <> $0 LIMIT $1";
        for (var deleted = DeletionsPerCommit; deleted == DeletionsPerCommit; )
        {
            // No view shows a tombstone, so the commit lists none.
            WithFile(file =>
                Commit(_ => deleted = file.Execute($"DELETE FROM records WHERE position IN ({tombstones})", Audience.Public.Value, DeletionsPerCommit))
            );
        }
    }

    /// <summary>Erases the vectors of deleted notes. An earlier version stored them like any unknown record, and kept them.</summary>
    public void DeleteOrphanedVectors()
    {
        const string IsOrphan = $"""
            EXISTS (SELECT 1 FROM records AS note WHERE note.slot = substr(records.slot, 1, instr(records.slot, '#') - 1)
                AND (note.author, note.circle, note.type) = (records.author, records.circle, '{EnvelopeTypes.Tombstone}') AND NOT note.{IsWithheld})
            """;
        WithFile(file =>
            Commit(commit => file.Headers($"{RecordTable.OfTypes([EnvelopeTypes.MemoryVectors])} AND {IsOrphan}").ForEach(row => Delete(row, commit)))
        );
    }

    /// <summary>
    /// Deletes the records that expired before the current hour, and reports the feedback among them that never reached its run. All members thus delete the
    /// same records, and their sets stay equal.
    /// </summary>
    public void Prune()
    {
        var hourMs = NowMs - (NowMs % TimeSpan.MillisecondsPerHour);
        var hasLostFeedback = false;
        WithFile(file =>
            Commit(commit =>
            {
                const string Expired = $"WHERE expires_ms <= $0 AND (expires_ms <= $1 OR author <> $2 OR type <> '{EnvelopeTypes.Memory}')";
                var expired = file.Headers(Expired, hourMs, hourMs - (long)RecordLimits.ExpiredNoteLifetime.TotalMilliseconds, self);
                hasLostFeedback = expired.Exists(file.IsUndelivered);
                expired.ForEach(header => Delete(header, commit));
            })
        );
        if (hasLostFeedback)
        {
            const string Remedy = "Check the run IDs, and give each sidecar a lasting volume, or use one shared peer.";
            DataNotices.AddOnce(Path.GetDirectoryName(path)!, $"Feedback expired undelivered, because no peer confirmed that it has the run. {Remedy}");
        }
    }

    /// <summary>Returns a record that views may see, or null.</summary>
    public SignedEnvelope? Find(string id) => Select($"WHERE id = $0 AND {IsVisible}", Convert.FromHexString(id)).FirstOrDefault();

    /// <summary>Returns the records of all authors and audiences that have a slot and that views may see.</summary>
    public List<SignedEnvelope> FindBySlot(string slot) => Select($"WHERE slot = $0 AND {IsVisible}", slot);

    /// <summary>Returns this peer's latest public records of a type.</summary>
    public List<SignedEnvelope> FindOwnPublic(string type, int limit) =>
        Select($"{RecordTable.OfTypes([type])} AND audience = $0 AND author = $1 ORDER BY position DESC LIMIT $2", Audience.Public.Value, self, limit);

    /// <summary>Returns a circle's record if members may receive it, or null.</summary>
    public SignedEnvelope? FindServed(string circleId, byte[] id) => Select($"WHERE id = $0 AND circle = $1 AND {IsServed}", id, circleId).FirstOrDefault();

    /// <summary>Returns the types, signing times and IDs of the records that a circle's members may receive.</summary>
    public List<(string Type, ulong WallMs, byte[] Id)> ListServed(string circleId)
    {
        const string Served = $"SELECT DISTINCT type, wall_ms, id FROM records WHERE circle = $0 AND {IsServed}";
        return WithFile(file => file.Query(Served, row => (row.GetString(0), (ulong)row.GetInt64(1), row.GetFieldValue<byte[]>(2)), circleId));
    }

    /// <summary>Returns the headers of the records that have a slot, whatever their status.</summary>
    public List<RecordHeader> ListSlot(string slot) => WithFile(file => file.Headers("WHERE slot = $0", slot));

    /// <summary>Returns the headers of a circle's records, whatever their status.</summary>
    public List<RecordHeader> ListCircle(string circleId) => WithFile(file => file.Headers("WHERE circle = $0", circleId));

    /// <summary>Returns the headers of a circle's text that has a status, in storage order.</summary>
    public List<RecordHeader> ListText(string circleId, RecordStatus status) =>
        WithFile(file => file.Headers($"{RecordTable.OfStatus(CirclePolicy.ReviewedTypes, status)} AND circle = $0", circleId));

    /// <summary>Returns the headers of a circle's records of some types that a removal has excluded.</summary>
    public List<RecordHeader> ListWithheld(string circleId, IEnumerable<string> types) =>
        WithFile(file => file.Headers($"{RecordTable.OfStatus(types, RecordStatus.Withheld)} AND circle = $0", circleId));

    /// <summary>Returns the number of texts that this peer wrote for a circle after a time, in Unix milliseconds.</summary>
    public int CountOwnText(string circleId, long afterMs)
    {
        var clause = $"{OfAuthor} AND wall_ms > $2 AND {RecordTable.HasType(CirclePolicy.TextTypes)} AND {IsServed}";
        return (int)WithFile(file => (long)file.Scalar($"SELECT count(*) FROM records {clause}", circleId, self, afterMs)!);
    }

    /// <summary>Returns the time of an author's latest record in a circle, in Unix milliseconds, or 0. Future dates are ignored.</summary>
    public long GetLatestWrite(string circleId, string author)
    {
        const string Latest = $"SELECT wall_ms FROM records {OfAuthor} AND wall_ms BETWEEN 0 AND $2 ORDER BY wall_ms DESC LIMIT 1";
        return WithFile(file => file.Scalar(Latest, circleId, author, NowMs)) as long? ?? 0;
    }

    /// <summary>Returns the headers of the records of some types that views may see, in storage order.</summary>
    public List<RecordHeader> List(IEnumerable<string> types) =>
        WithFile(file => file.Headers($"{RecordTable.OfTypes(types)} AND {IsVisible} ORDER BY position"));

    /// <summary>Returns the next records of some types that views may see. The position is advanced before any later commit is reported.</summary>
    public List<SignedEnvelope> ReadAfter(IEnumerable<string> types, ref long position, int limit)
    {
        lock (_gate)
        {
            ApplyNewCircles();
            var rows = File.Rows($"{RecordTable.OfTypes(types)} AND position > $0 AND {IsVisible} ORDER BY position LIMIT $1", position, limit);
            var records = ToRecords(rows);
            position = rows.Count == limit ? rows[^1].Header.Position : Math.Max(position, GetLastPosition());
            return records;
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            _database.Dispose();
        }
    }

    /// <summary>Runs a read or write under the lock, after applying any change to the circles.</summary>
    private T WithFile<T>(Func<SqliteStatements, T> action)
    {
        lock (_gate)
        {
            ApplyNewCircles();
            return action(File);
        }
    }

    private long GetLastPosition() => File.Scalar("SELECT max(position) FROM records") as long? ?? 0;

    private List<SignedEnvelope> Select(string clause, params object[] values) => WithFile(file => ToRecords(file.Rows(clause, values)));

    private List<SignedEnvelope> ToRecords(List<(RecordHeader Header, SignedEnvelope? Record)> rows)
    {
        // Without its row, a damaged record is fetched again.
        foreach (var (header, _) in rows.Where(row => row.Record is null))
        {
            const string Notice = $"{FileName} had damaged records. Check the disk. Circle records return from the members, and others only from a backup.";
            DataNotices.Add(Path.GetDirectoryName(path)!, Notice);
            Commit(commit =>
            {
                Delete(header, commit);
                commit.Revised.Add(header.CircleId);
            });
        }

        var records = new List<SignedEnvelope>();
        foreach (var (header, record) in rows)
        {
            if (record is not null && !HasExpired(record))
            {
                records.Add(record with { Audience = header.Audience });
            }
        }

        return records;
    }

    private bool HasExpired(SignedEnvelope record) => record.ExpiresMs != 0 && record.ExpiresMs <= (ulong)NowMs;

    private RecordCommit Commit(Action<RecordCommit> write, bool isAtomic = false, bool isSynced = false)
    {
        Interlocked.Increment(ref _version);
        var commit = new RecordCommit();
        File.Connection.Execute($"PRAGMA synchronous = {(isSynced ? "FULL" : "NORMAL")}");
        try
        {
            using var transaction = File.BeginTransaction();
            write(commit);
            if (isAtomic && commit.Rejected.Count > 0)
            {
                // The transaction rolls back, and the cached policies may have been built from its rows.
                _policies.Clear();
                return commit;
            }

            if (commit.DeletesText)
            {
                File.Connection.Execute(SqliteEraser.MarkPending);
            }

            transaction.Commit();
        }
        catch (SqliteException)
        {
            _policies.Clear();
            throw;
        }

        // The erasure can fail, and the subscribers must learn of the commit in any case.
        Committed?.Invoke(commit);
        if (commit.DeletesText)
        {
            File.Connection.TruncateLog(0);
            _database.Erase();
        }

        return commit;
    }

    private void ApplyNewCircles()
    {
        if (!_hasNewCircles)
        {
            return;
        }

        Commit(commit =>
        {
            foreach (var id in File.Query("SELECT circle FROM policies", row => row.GetString(0)).Union(_circles!.Keys))
            {
                if (!_policies.TryGetValue(id, out var policy) || policy.Authors?.Describe() != _circles.GetValueOrDefault(id)?.Describe())
                {
                    Revise(id, commit);
                }
            }
        });
        _hasNewCircles = false;
    }

    private CirclePolicy GetOrLoadPolicy(string circleId)
    {
        if (!_policies.TryGetValue(circleId, out var policy))
        {
            var control = File.Rows($"{RecordTable.OfTypes(CirclePolicy.ControlTypes)} AND circle = $0", circleId).Select(row => row.Record);
            policy = new CirclePolicy(self, _circles?.GetValueOrDefault(circleId), [.. control.OfType<SignedEnvelope>()]);
            _policies[circleId] = policy;
        }

        return policy;
    }

    /// <summary>Rebuilds a circle's policy and applies it to the stored records. The stored fingerprint saves this work at startup.</summary>
    private void Revise(string circleId, RecordCommit commit)
    {
        _policies.Remove(circleId);
        var policy = GetOrLoadPolicy(circleId);
        if (policy.Fingerprint.Equals(File.Scalar("SELECT fingerprint FROM policies WHERE circle = $0", circleId)))
        {
            return;
        }

        // Excluded versions go first, so that they do not replace the accepted versions that return.
        var changed = File.Headers("WHERE circle = $0", circleId).Where(header => policy.Decide(header) != header.Status);
        foreach (var header in changed.OrderBy(header => policy.Decide(header) is RecordStatus.Accepted or RecordStatus.Pending))
        {
            if (File.Rows("WHERE position = $0", header.Position) is [var (_, record)])
            {
                var status = policy.Decide(header);
                Delete(header, commit, erasesText: status == RecordStatus.Erased);
                if (record is not null && status != RecordStatus.Erased)
                {
                    Place(header with { Status = status }, record, commit, isOwnWrite: false);
                }
            }
        }

        File.Execute("INSERT OR REPLACE INTO policies VALUES ($0, $1)", circleId, policy.Fingerprint);
        commit.Revised.Add(circleId);
        commit.DeletesText |= policy.Authors is null;
    }

    private void Put(IReadOnlyList<SignedEnvelope> records, RecordCommit commit, bool isOwnWrite)
    {
        foreach (var record in records)
        {
            var header = CreateHeader(record);
            if (HasExpired(record))
            {
                commit.Outdated.Add(header);
                continue;
            }

            // A deletion is kept for a circle that excludes this peer now, and reaches the circle if the peer returns.
            var isClosed = header.Status == RecordStatus.Private || _circles?.GetValueOrDefault(header.CircleId) is { IsFrozen: true };
            var isExcluded = header.Status > RecordStatus.Pending || (isOwnWrite && isClosed && record.Type != EnvelopeTypes.Tombstone);
            if (isExcluded || !HasQuota(header, record, isOwnWrite))
            {
                commit.Rejected.Add(header);
            }
            else
            {
                Place(header, record, commit, isOwnWrite);
            }
        }

        var control = commit.Added.Concat(commit.Deleted).Where(header => CirclePolicy.ControlTypes.Contains(header.Type));

        // Revise adds to the lists that this query reads.
        foreach (var circleId in control.Select(header => header.CircleId).Distinct().ToList())
        {
            Revise(circleId, commit);
        }

        // A list can arrive together with the lists and records that it names.
        if (!isOwnWrite && commit.Rejected.Exists(IsNoLongerWithheld))
        {
            commit.Rejected.Clear();
            Put([.. records.ExceptBy(commit.Added.Select(row => row.Id), record => record.Id)], commit, isOwnWrite);
        }

        foreach (var audience in records.Where(record => RecordTable.IsHistory(record.Type)).Select(r => r.Audience).Distinct())
        {
            Evict(audience, commit);
        }
    }

    private RecordHeader CreateHeader(SignedEnvelope record)
    {
        var header = new RecordHeader(record.Id, record.Type, record.Author.ToString(), record.SlotOrId, RecordStatus.Erased)
        {
            CircleId = record.Audience.CircleId ?? "",
            Time = record.Time,
            ReviewId = CirclePolicy.GetReviewId(record),
        };
        var status = header.CircleId.Length == 0 ? RecordStatus.Accepted : GetOrLoadPolicy(header.CircleId).Decide(header);
        return header with { Status = status };
    }

    private bool IsNoLongerWithheld(RecordHeader header) =>
        header.Status == RecordStatus.Withheld && GetOrLoadPolicy(header.CircleId).Decide(header) <= RecordStatus.Pending;

    // Members allow twice the quota, because they can receive new records before the deletions that made room. Admins can use the reserve too.
    private bool HasQuota(RecordHeader header, SignedEnvelope record, bool isOwnWrite)
    {
        if (RecordTable.IsHistory(record.Type) || IsPrivateTombstone(record))
        {
            return true;
        }

        const string Used = "SELECT bytes FROM usage WHERE (audience, is_history, author) = ($0, $1, $2)";
        var usesReserve =
            !isOwnWrite
            || record.Type is EnvelopeTypes.Tombstone or EnvelopeTypes.MemoryForget or EnvelopeTypes.Erasure
            || CirclePolicy.ControlTypes.Contains(record.Type);
        var quota = usesReserve ? 2 * MaxAuthorBytes : MaxAuthorBytes;
        var usedBytes = File.Scalar(Used, record.Audience.Value, (int)RecordTable.GetQuota(record.Type), header.Author) as long? ?? 0;
        return usedBytes + record.Bytes.Length <= quota;
    }

    private void Place(RecordHeader header, SignedEnvelope record, RecordCommit commit, bool isOwnWrite)
    {
        header = header with { Audience = header.Status == RecordStatus.Private ? Audience.PrivateTo(header.CircleId) : record.Audience };
        var isWithheld = header.Status == RecordStatus.Withheld;
        if (header.Type == EnvelopeTypes.MemoryVectors && GetVersions(VectorSlot.GetNoteId(header.Slot), record, isWithheld: false).Exists(IsTombstone))
        {
            commit.Outdated.Add(header);
            return;
        }

        foreach (var old in GetVersions(header.Slot, record, isWithheld))
        {
            // A reader cannot delete what it wrote as a member, because the circle would keep it.
            if (isOwnWrite && old.IsServed && !header.IsServed)
            {
                commit.Rejected.Add(header);
                return;
            }

            // A public version that is dated in the future is replaced, because the public index rejects it.
            var replacesFutureVersion = isOwnWrite && record.Audience.IsPublic && old.Time.IsInFuture(time.GetUtcNow()) && old.Id != header.Id;
            if (!IsLater(header, old) && !replacesFutureVersion)
            {
                commit.Outdated.Add(header);
                return;
            }

            Delete(old, commit);
        }

        if (IsPrivateTombstone(record))
        {
            return;
        }

        // Vectors reveal their text, so a note's tombstone deletes them too.
        if (IsTombstone(header) && !isWithheld)
        {
            const string Vectors = $"WHERE slot = $0 AND author = $1 AND circle = $2 AND type = '{EnvelopeTypes.MemoryVectors}'";
            File.Headers(Vectors, VectorSlot.For(header.Slot), header.Author, header.CircleId).ForEach(vectors => Delete(vectors, commit));
        }

        long? expiresMs = record.ExpiresMs is 0 or > long.MaxValue ? null : (long)record.ExpiresMs;
        if (isWithheld)
        {
            expiresMs = Math.Min(expiresMs ?? long.MaxValue, NowMs + (long)RecordLimits.WithheldLifetime.TotalMilliseconds);
        }

        File.Insert(header, record, expiresMs);
        commit.Added.Add(header);
    }

    // Returns the rows in a slot that have a record's author and audience.
    private List<RecordHeader> GetVersions(string slot, SignedEnvelope record, bool isWithheld)
    {
        const string Slot = $"WHERE slot = $0 AND author = $1 AND iif(circle = '', audience, circle) = $2 AND ({IsWithheld}) = $3";
        return File.Headers(Slot, slot, record.Author.ToString(), record.Audience.Value, isWithheld ? 1 : 0);
    }

    private static bool IsTombstone(RecordHeader header) => header.Type == EnvelopeTypes.Tombstone;

    // No other peer can return a private record, so its deletion needs no lasting proof.
    private static bool IsPrivateTombstone(SignedEnvelope record) => record is { Type: EnvelopeTypes.Tombstone, Audience.IsPrivate: true };

    // A record that names another record's ID as its slot was written after that record, whatever the clocks showed.
    private static bool IsLater(RecordHeader one, RecordHeader other)
    {
        var namesSlot = one.Slot != one.Id;
        var otherNamesSlot = other.Slot != other.Id;
        if (namesSlot != otherNamesSlot)
        {
            return namesSlot;
        }

        var order = one.Time.CompareTo(other.Time);
        return order == 0 ? string.CompareOrdinal(one.Id, other.Id) > 0 : order > 0;
    }

    // Evicts a tenth of one author's history at a time, because finding its oldest records reads the whole table.
    private void Evict(Audience audience, RecordCommit commit)
    {
        const string History = "WHERE audience = $0 AND is_history = 1";
        while (File.Scalar($"SELECT sum(bytes) FROM usage {History}", audience.Value) as long? > MaxHistoryBytes)
        {
            var author = File.Scalar($"SELECT author FROM usage {History} ORDER BY bytes DESC LIMIT 1", audience.Value);
            var history = File.Headers($"{History} AND author = $1 ORDER BY wall_ms, counter", audience.Value, author);
            foreach (var header in history[..((history.Count / 10) + 1)])
            {
                Delete(header, commit, erasesText: false);
                commit.Evicted++;
            }
        }
    }

    private void Delete(RecordHeader header, RecordCommit commit, bool erasesText = true)
    {
        File.Execute("DELETE FROM records WHERE position = $0", header.Position);
        commit.Deleted.Add(header);
        if (erasesText)
        {
            var isOutsideCircles = _circles is not null && !_circles.ContainsKey(header.CircleId);
            var revealsText = CirclePolicy.TextTypes.Contains(header.Type) || header.Type == EnvelopeTypes.MemoryVectors;
            commit.DeletesText |= revealsText || (isOutsideCircles && header.Author != self);
        }
    }
}
