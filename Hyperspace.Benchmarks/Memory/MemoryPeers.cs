using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Host.Common;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>Peers in processes of their own that share a memory.</summary>
internal sealed class MemoryPeers : IAsyncDisposable
{
    private static readonly TimeSpan MaxSettling = TimeSpan.FromMinutes(2);
    private readonly DirectoryInfo _directory;
    private readonly bool _isKept;
    private readonly List<ChildPeer> _peers = [];
    private readonly IReadOnlyList<string> _arguments;

    private MemoryPeers(IReadOnlyList<string> arguments, DirectoryInfo? kept)
    {
        (_arguments, _isKept) = (arguments, kept is not null);
        _directory = kept ?? Directory.CreateTempSubdirectory("hyperspace-bench-memory-");
    }

    /// <summary>Those that run.</summary>
    public IReadOnlyList<ChildPeer> Running => [.. _peers.Where(peer => peer.IsRunning)];

    /// <summary>Starts some that know each other.</summary>
    /// <param name="count">How many.</param>
    /// <param name="cancellationToken">Ends it.</param>
    /// <param name="arguments">Further arguments of <c>start</c>.</param>
    public static Task<MemoryPeers> StartAsync(int count, CancellationToken cancellationToken, params IReadOnlyList<string> arguments) =>
        StartAsync(count, _ => Task.CompletedTask, null, cancellationToken, arguments);

    /// <summary>Starts some that have notes already.</summary>
    /// <param name="count">How many.</param>
    /// <param name="prepare">Writes the notes into their data directories.</param>
    /// <param name="kept">Where their data stays for another time, when the notes are there already; null: nowhere.</param>
    /// <param name="cancellationToken">Ends it.</param>
    /// <param name="arguments">Further arguments of <c>start</c>.</param>
    public static async Task<MemoryPeers> StartAsync(
        int count,
        Func<IReadOnlyList<string>, Task> prepare,
        DirectoryInfo? kept,
        CancellationToken cancellationToken,
        params IReadOnlyList<string> arguments
    )
    {
        var peers = new MemoryPeers(arguments, kept);
        if (!Directory.Exists(peers.DirectoryOf(0)))
        {
            await prepare([.. Enumerable.Range(0, count).Select(peers.DirectoryOf)]);
        }

        for (var i = 0; i < count; i++)
        {
            await peers.JoinAsync(cancellationToken);
        }

        await peers.SettledAsync(cancellationToken);
        return peers;
    }

    public ChildPeer this[int index] => _peers[index];

    /// <summary>Starts one more.</summary>
    public async Task<ChildPeer> JoinAsync(CancellationToken cancellationToken)
    {
        _peers.Add(await StartPeerAsync(_peers.Count, cancellationToken));
        return _peers[^1];
    }

    /// <summary>Starts one again that was killed.</summary>
    public async Task RestartAsync(int index, CancellationToken cancellationToken)
    {
        await _peers[index].DisposeAsync();
        _peers[index] = await StartPeerAsync(index, cancellationToken);
    }

    /// <summary>Waits until all that run know each other as holders, and their vnodes have so many notes together.</summary>
    public async Task SettledAsync(CancellationToken cancellationToken, int notes = 0)
    {
        var since = Stopwatch.StartNew();
        while (true)
        {
            var states = await Task.WhenAll(Running.Select(peer => StateAsync(peer, cancellationToken)));
            if (states.All(state => state.Holders >= Running.Count) && states.Sum(state => state.Held) >= notes)
            {
                return;
            }

            if (since.Elapsed > MaxSettling)
            {
                throw new TimeoutException($"The peers have not read all notes, or do not know each other, after {MaxSettling}: {string.Join(", ", states)}.");
            }

            await Task.Delay(100, cancellationToken);
        }
    }

    /// <summary>Keeps a note that everybody may find. Returns its id and how many peers have it.</summary>
    public static async Task<(string Id, int Copies)> StoreAsync(ChildPeer peer, string content, string sessionId, CancellationToken cancellationToken)
    {
        var note = new JsonObject
        {
            ["content"] = content,
            ["sessionId"] = sessionId,
            ["shared"] = true,
        };
        var stored = (await peer.Api.CallAsync("memory.store", note, cancellationToken))!;
        return (stored["id"]!.GetValue<string>(), stored["copies"]!.GetValue<int>());
    }

    /// <summary>Asks the network. Returns ids, the best first.</summary>
    public static async Task<IReadOnlyList<string>> RecallAsync(ChildPeer peer, string query, int limit, CancellationToken cancellationToken)
    {
        var question = new JsonObject
        {
            ["query"] = query,
            ["scope"] = "network",
            ["limit"] = limit,
        };
        return [.. (await peer.Api.CallAsync("memory.recall", question, cancellationToken))!.AsArray().Select(note => note!["id"]!.GetValue<string>())];
    }

    private static async Task<(int Holders, int Held)> StateAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        try
        {
            var state = (await peer.Api.CallAsync("memory.status", null, cancellationToken))!;
            return (state["holders"]!.GetValue<int>(), state["held"]!.GetValue<int>());
        }
        catch (CommandException)
        {
            // It still reads its notes.
            return (0, 0);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_peers.Select(peer => peer.DisposeAsync().AsTask()));
        if (!_isKept)
        {
            _directory.Delete(recursive: true);
        }
    }

    private string DirectoryOf(int index) => Path.Combine(_directory.FullName, $"peer{index}");

    private Task<ChildPeer> StartPeerAsync(int index, CancellationToken cancellationToken) =>
        ChildPeer.StartAsync(
            new ChildPeerOptions($"peer{index}", DirectoryOf(index), Bootstrap: Running is [var first, ..] ? first.Listen : null, Arguments: _arguments),
            cancellationToken
        );
}
