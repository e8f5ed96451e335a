using System.Collections.Concurrent;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Journal;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Stores an erasure for as long as it deletes, so that a crash cannot leave it half done. A failure is thrown. This type is thread-safe.</summary>
internal sealed class BegunErasures(IRunDatabase database)
{
    private readonly ConcurrentDictionary<string, bool> _running = new();

    /// <summary>Runs an erasure's deletions. If they throw or the process ends, the erasure stays stored.</summary>
    /// <param name="id">The erasure's ID.</param>
    /// <param name="erasure">The erasure. If an interrupted one has the same ID, <paramref name="delete"/> receives that instead.</param>
    /// <param name="delete">The deletions, which must be repeatable.</param>
    public async Task<T> RunAsync<T>(string id, BegunErasure erasure, Func<BegunErasure, Task<T>> delete)
    {
        const string Insert = "INSERT INTO begun_erasures VALUES ($0, $1) ON CONFLICT (id) DO UPDATE SET id = $0 RETURNING bytes";
        _running[id] = true;
        try
        {
            var stored = await database.WriteAsync(file => (byte[])file.Scalar(Insert, id, erasure.ToByteArray())!).ConfigureAwait(false);
            var result = await delete(BegunErasure.Parser.ParseFrom(stored)).ConfigureAwait(false);
            await database.WriteAsync(file => Delete(file, id)).ConfigureAwait(false);
            return result;
        }
        finally
        {
            _running.TryRemove(id, out _);
        }
    }

    /// <summary>Returns the stored erasures that are not running.</summary>
    public List<(string Id, BegunErasure Erasure)> ListInterrupted()
    {
        var running = _running.Keys;
        var stored = database.Read(file =>
            file.Query("SELECT id, bytes FROM begun_erasures", row => (Id: row.GetString(0), BegunErasure.Parser.ParseFrom((byte[])row[1])))
        );
        return stored.FindAll(row => !running.Contains(row.Id) && !_running.ContainsKey(row.Id));
    }

    private static void Delete(ISqlSession file, string id) => file.Execute("DELETE FROM begun_erasures WHERE id = $0", id);
}
