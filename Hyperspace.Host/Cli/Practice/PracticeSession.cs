using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>Saves the result of each step in a file, so that a repeated command continues after the finished steps. This type is thread-safe.</summary>
internal sealed class PracticeSession : IDisposable
{
    private const int HashBytes = 16;
    private const int NameLength = 12;
    private const string StepsFile = "steps";
    private const string FinishedFile = "finished";
    private static readonly TimeSpan MaxIdleTime = TimeSpan.FromDays(7);

    private readonly ConcurrentDictionary<string, string> _results = new();
    private readonly Lock _gate = new();
    private readonly StreamWriter _steps;
    private readonly int _atOnce;

    /// <summary>Starts or resumes a session.</summary>
    /// <param name="data">The user's data directory.</param>
    /// <param name="subject">The values that identify the session.</param>
    /// <param name="atOnce">The maximum number of concurrent steps.</param>
    /// <param name="reusesFinished">Whether to return a finished session's results instead of measuring again.</param>
    public PracticeSession(string data, object subject, int atOnce, bool reusesFinished)
    {
        _atOnce = atOnce;
        var sessions = Path.Combine(data, HostFiles.Practice);
        Folder = Path.Combine(sessions, Hash(subject)[..NameLength]);
        PrivateFiles.CreateDirectory(data);
        PrivateFiles.CreateDirectory(sessions);
        foreach (var folder in Directory.GetDirectories(sessions))
        {
            var isRepeated = folder == Folder && !reusesFinished && File.Exists(Path.Combine(folder, FinishedFile));
            if (isRepeated || RealTime.Clock.GetUtcNow() - Directory.GetLastWriteTimeUtc(folder) > MaxIdleTime)
            {
                Directory.Delete(folder, recursive: true);
            }
        }

        // The file's lock keeps a second process out of the session.
        Directory.CreateDirectory(Folder).LastWriteTimeUtc = RealTime.Clock.GetUtcNow().UtcDateTime;
        var file = new FileStream(Path.Combine(Folder, StepsFile), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        using var reader = new StreamReader(file, leaveOpen: true);
        while (reader.ReadLine() is { } line)
        {
            // A crash can leave half a line.
            if (line.Split(' ', 2) is [var key, var json] && PracticeTask.ParseJson(json) is not null)
            {
                _results[key] = json;
            }
        }

        _steps = new(file) { AutoFlush = true };
        Print.Notices(_results.IsEmpty ? null : "Resuming. Requests that were answered are not sent again.");
    }

    /// <summary>The session's private folder.</summary>
    public string Folder { get; }

    /// <summary>Returns 32 hex digits that identify values.</summary>
    public static string Hash(params object[] values) => Convert.ToHexStringLower(SHA256.HashData(JsonSerializer.SerializeToUtf8Bytes(values)), 0, HashBytes);

    /// <summary>Returns the saved result of a step, or else runs the step and saves its result.</summary>
    public async Task<T> OnceAsync<T>(object[] step, Func<Task<T>> runAsync)
    {
        var key = Hash(step);
        if (!_results.TryGetValue(key, out var json))
        {
            json = JsonSerializer.Serialize(await runAsync());
            _results[key] = json;
            lock (_gate)
            {
                _steps.Write($"\n{key} {json}");
            }
        }

        return JsonSerializer.Deserialize<T>(json)!;
    }

    /// <summary>Saves a mark. Returns false if the session already had it.</summary>
    public async Task<bool> MarkAsync(string name) => !_results.ContainsKey(Hash(name)) && await OnceAsync([name], () => Task.FromResult(true));

    /// <summary>Works on several items concurrently, and returns the results in their order. After a failure, work in flight finishes first.</summary>
    public async Task<TResult[]> MapAsync<T, TResult>(string phase, IReadOnlyList<T> items, Func<T, Task<TResult>> runAsync)
    {
        var results = new TResult[items.Count];
        var done = 0;
        using var progress = ProgressIndicator.Start(phase);
        await Parallel.ForAsync(0, items.Count, new ParallelOptions { MaxDegreeOfParallelism = _atOnce }, async (i, _) =>
        {
            results[i] = await runAsync(items[i]);
            progress?.Message = $"{phase}, {Interlocked.Increment(ref done)} of {items.Count}";
        });
        return results;
    }

    public void MarkFinished() => File.WriteAllBytes(Path.Combine(Folder, FinishedFile), []);

    public void Dispose() => _steps.Dispose();
}
