using System.Security.Cryptography;
using System.Text;
using Akka.Event;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Circles;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Inference.Providers;

/// <summary>The request that produced a response, an item, a container or a file at a provider.</summary>
/// <param name="Audience">The audience of the request's scope.</param>
/// <param name="Tenant">The request's <see cref="ProjectScope.Tenant"/>, or an empty string for the peer's owner.</param>
/// <param name="RunId">The request's run, or null.</param>
/// <param name="User">The request's end user, or null.</param>
/// <param name="Tokens">The input tokens that a reference to the object adds to a later request. It is 0 for a file, whose row never expires.</param>
public sealed record ProviderIdOwner(Audience Audience, string Tenant, string? RunId, string? User, long Tokens)
{
    /// <summary>Returns whether a scope may use the object.</summary>
    public bool IsIn(ProjectScope scope) => scope.Includes(Audience) && scope.Owns(Tenant);

    /// <summary>The tenant's task types, one of which has the run.</summary>
    public IEnumerable<string> TaskTypes => Tenant.Split(',');
}

/// <summary>
/// Remembers the owner and the run of each ID that a provider has returned. All tenants share the provider's account, so only the peer can keep them apart.
/// An ID is stored as a hash, and is also the key that encrypts its end user. This type is thread-safe.
/// </summary>
public sealed class ProviderIdStore : IDisposable
{
    internal const string FileName = "provider-ids.db";

    private const int HashBytes = 16;
    private const int WritesPerTrim = 10_000;
    private const string OwnersOfId = "WHERE id = $0 AND (at_ms >= $1 OR tokens = 0)";

    // Some servers repeat their IDs, so an ID can have several owners. The column task_type holds a tenant.
    private const string Schema = """
        PRAGMA cache_size = -1024;
        CREATE TABLE IF NOT EXISTS ids (
          id BLOB NOT NULL, audience TEXT NOT NULL, task_type TEXT NOT NULL, run TEXT, user_hash BLOB, user BLOB, tokens INTEGER NOT NULL,
          at_ms INTEGER NOT NULL, PRIMARY KEY (id, audience, task_type)) WITHOUT ROWID;
        """;

    private const string Evict = """
        DELETE FROM ids WHERE (id, audience, task_type) IN (
          SELECT id, audience, task_type FROM ids ORDER BY row_number() OVER (PARTITION BY task_type ORDER BY at_ms DESC) DESC LIMIT $0)
        """;

    private readonly string _path;
    private readonly SqliteDatabase _database;
    private readonly TimeProvider _time;
    private readonly Func<ILoggingAdapter> _getLog;
    private int _writesUntilTrim;
    private DateTimeOffset _trimmedAt;

    // The store is created while the actor system starts, so its logger is resolved on first use.
    internal ProviderIdStore(PeerOptions options, TimeProvider time, Func<ILoggingAdapter> getLog)
    {
        _path = Path.Combine(options.DataDirectory, FileName);
        _database = new(_path, Schema)
        {
            IsSynced = true,
            CreateMirror = options.Database is null ? null : () => Shared.GetWriterFactory(options, getLog())!(),
        };
        _time = time;
        _getLog = getLog;
    }

    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(new DataFile(FileName, DataFileUses.Backup, DataFileKind.Database) { Owner = Component.Tools, SharedTables = () => Shared });

    internal static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["ids"]);

    private bool MayHaveRows => _database.CreateMirror is not null || File.Exists(_path);

    private long Cutoff => (_time.GetUtcNow() - ProviderLimits.IdLifetime).ToUnixTimeMilliseconds();

    /// <summary>Returns the owners of an ID, newest first.</summary>
    public IReadOnlyList<ProviderIdOwner> Find(string id)
    {
        const string Select = $"SELECT audience, task_type, run, user, tokens FROM ids {OwnersOfId} ORDER BY at_ms DESC";
        return MayHaveRows ? _database.Read(file => file.Query(Select, ToOwner, Hash("id", id), Cutoff)) : [];

        ProviderIdOwner ToOwner(SqliteDataReader row) =>
            new(new(row.GetString(0)), row.GetString(1), row[2] as string, row[3] is byte[] user ? Decrypt(user, id) : null, row.GetInt64(4));
    }

    /// <summary>Returns the run of a provider's response, or null if the scope has no such response.</summary>
    public string? FindRun(string responseId, ProjectScope scope) =>
        Find(responseId).FirstOrDefault(owner => scope.Includes(owner.Audience) && owner.TaskTypes.Any(scope.Allows))?.RunId;

    /// <summary>Stores IDs. A failure is logged instead of thrown, because the answer that holds them has been paid for.</summary>
    public async Task AddAsync(IReadOnlyList<(string Id, ProviderIdOwner Owner)> ids, byte[]? userHash, bool onlyUnowned = false)
    {
        try
        {
            await _database.WriteAsync(Insert, isOnlyWrite: true).ConfigureAwait(false);
        }
        catch (Exception e) when (e is System.Data.Common.DbException or IOException or TimeoutException or ObjectDisposedException)
        {
            _getLog().Warning("A response's ID was not stored, so it cannot be continued or rated by that ID. Check the disk or the database: {0}", e.Message);
        }

        void Insert(SqliteStatements file)
        {
            var now = _time.GetUtcNow();
            foreach (var (id, owner) in ids)
            {
                if (onlyUnowned && (long)file.Scalar($"SELECT count(*) FROM ids {OwnersOfId}", Hash("id", id), Cutoff)! > 0)
                {
                    continue;
                }

                file.Execute(
                    "INSERT OR REPLACE INTO ids VALUES ($0, $1, $2, $3, $4, $5, $6, $7)",
                    Hash("id", id),
                    owner.Audience.Value,
                    owner.Tenant,
                    owner.RunId,
                    userHash,
                    owner.User is { } user ? Encrypt(user, id) : null,
                    owner.Tokens,
                    now.ToUnixTimeMilliseconds()
                );
            }

            _writesUntilTrim -= ids.Count;
            if (_writesUntilTrim <= 0 || now.Date != _trimmedAt.Date)
            {
                Trim(file, now);
            }
        }
    }

    /// <summary>Unlinks the IDs of an end user or of a run, so that no token can continue their responses.</summary>
    public Task EraseAsync(byte[]? userHash, string? runId, Func<Audience, string, bool> covers)
    {
        return MayHaveRows ? _database.WriteAsync(Delete) : Task.CompletedTask;

        void Delete(SqliteStatements file)
        {
            const string Named = "WHERE (user_hash = $0 OR run = $1)";

            // The rows stay, so that no other tenant can claim their objects. A file remains its tenant's.
            const string Disown = "UPDATE OR REPLACE ids SET run = NULL, user_hash = NULL, user = NULL, task_type = iif(tokens = 0, task_type, '')";
            var owners = file.Query(
                $"SELECT DISTINCT audience, task_type FROM ids {Named}",
                row => (Audience: row.GetString(0), Tenant: row.GetString(1)),
                userHash,
                runId
            );
            foreach (var (audience, tenant) in owners.Where(owner => owner.Tenant.Split(',').Any(type => covers(new(owner.Audience), type))))
            {
                file.Execute($"{Disown} {Named} AND audience = $2 AND task_type = $3", userHash, runId, audience, tenant);
                _database.Erase();
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _database.Dispose();

    private static byte[] Hash(string purpose, string id) => SHA256.HashData(Encoding.UTF8.GetBytes($"{purpose}\n{id}"))[..HashBytes];

    private static byte[] Encrypt(string user, string id)
    {
        using var aes = Aes.Create();
        aes.Key = Hash("key", id);
        return aes.EncryptCbc(Encoding.UTF8.GetBytes(user), Hash("iv", id));
    }

    private static string Decrypt(byte[] user, string id)
    {
        using var aes = Aes.Create();
        aes.Key = Hash("key", id);
        return Encoding.UTF8.GetString(aes.DecryptCbc(user, Hash("iv", id)));
    }

    private void Trim(SqliteStatements file, DateTimeOffset now)
    {
        _writesUntilTrim = WritesPerTrim;
        _trimmedAt = now;
        file.Execute("DELETE FROM ids WHERE at_ms < $0 AND tokens > 0", Cutoff);
        if ((long)file.Scalar("SELECT count(*) FROM ids")! > ProviderLimits.MaxStoredIds)
        {
            var evicted = file.Execute(Evict, ProviderLimits.MaxStoredIds / 10);
            _getLog().Warning("Forgot the {0} oldest response IDs of the busiest task types. Rate older runs by the header Hyperspace-Run.", evicted);
        }
    }
}
