using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>A group of peer processes that trust each other and share a distributed memory.</summary>
internal sealed class MemoryPeers : IAsyncDisposable
{
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromMinutes(2);
    private readonly DirectoryInfo _directory;
    private readonly bool _isPersistent;
    private readonly List<ChildPeer> _peers = [];
    private readonly IReadOnlyList<string> _arguments;

    private MemoryPeers(IReadOnlyList<string> arguments, DirectoryInfo? persistentDirectory)
    {
        (_arguments, _isPersistent) = (arguments, persistentDirectory is not null);
        _directory = persistentDirectory ?? Directory.CreateTempSubdirectory("hyperspace-bench-memory-");
    }

    /// <summary>The peers that are running.</summary>
    public IReadOnlyList<ChildPeer> Running => [.. _peers.Where(peer => peer.IsRunning)];

    /// <summary>Starts the peers and waits until they have discovered each other.</summary>
    /// <param name="count">The number of peers.</param>
    /// <param name="cancellationToken">Cancels the startup.</param>
    /// <param name="arguments">Additional arguments for <c>start</c>.</param>
    public static Task<MemoryPeers> StartAsync(int count, CancellationToken cancellationToken, params IReadOnlyList<string> arguments) =>
        StartAsync(count, _ => Task.CompletedTask, null, cancellationToken, arguments);

    /// <summary>Starts peers whose data directories are preloaded with notes.</summary>
    /// <param name="count">The number of peers.</param>
    /// <param name="prepare">Writes the notes into the given data directories.</param>
    /// <param name="persistentDirectory">
    /// The directory in which the peers' data is retained and reused by later runs, or null to use a temporary directory.
    /// </param>
    /// <param name="cancellationToken">Cancels the startup.</param>
    /// <param name="arguments">Additional arguments for <c>start</c>.</param>
    public static async Task<MemoryPeers> StartAsync(
        int count,
        Func<IReadOnlyList<string>, Task> prepare,
        DirectoryInfo? persistentDirectory,
        CancellationToken cancellationToken,
        params IReadOnlyList<string> arguments
    )
    {
        var peers = new MemoryPeers(arguments, persistentDirectory);
        if (!Directory.Exists(peers.GetDirectory(0)))
        {
            await prepare([.. Enumerable.Range(0, count).Select(peers.GetDirectory)]);
        }

        for (var i = 0; i < count; i++)
        {
            await peers.JoinAsync(cancellationToken);
        }

        await peers.WaitUntilSettledAsync(cancellationToken);
        return peers;
    }

    public ChildPeer this[int index] => _peers[index];

    /// <summary>Starts another peer and adds it to the group.</summary>
    public async Task<ChildPeer> JoinAsync(CancellationToken cancellationToken)
    {
        var joined = await StartPeerAsync(_peers.Count, cancellationToken);
        _peers.Add(joined);
        foreach (var other in Running.Where(peer => peer != joined))
        {
            await other.Api.CallAsync("trust.set", new JsonObject { ["peerId"] = joined.PeerId }, cancellationToken);
            await joined.Api.CallAsync("trust.set", new JsonObject { ["peerId"] = other.PeerId }, cancellationToken);
        }

        return joined;
    }

    /// <summary>Restarts a peer that was killed.</summary>
    public async Task RestartAsync(int index, CancellationToken cancellationToken)
    {
        await _peers[index].DisposeAsync();
        _peers[index] = await StartPeerAsync(index, cancellationToken);
    }

    /// <summary>
    /// Waits until all running peers have discovered each other as replicas, and their vnodes hold at least the given number of notes in total.
    /// </summary>
    public async Task WaitUntilSettledAsync(CancellationToken cancellationToken, int notes = 0)
    {
        var since = Stopwatch.StartNew();
        while (true)
        {
            var states = await Task.WhenAll(Running.Select(peer => GetStatusAsync(peer, cancellationToken)));
            if (states.All(state => state.Holders >= Running.Count) && states.Sum(state => state.Held) >= notes)
            {
                return;
            }

            if (since.Elapsed > SettleTimeout)
            {
                throw new TimeoutException($"The peers did not load all notes or discover each other within {SettleTimeout}: {string.Join(", ", states)}.");
            }

            await Task.Delay(100, cancellationToken);
        }
    }

    /// <summary>Stores a public note, and returns its ID and the number of peers that have a copy.</summary>
    public static async Task<(string Id, int Copies)> StoreAsync(ChildPeer peer, string content, string sessionId, CancellationToken cancellationToken)
    {
        var note = new JsonObject
        {
            ["content"] = content,
            ["sessionId"] = sessionId,
            ["audience"] = "public",
        };
        var stored = (await peer.Api.CallAsync("memory.store", note, cancellationToken))!;
        return (stored["id"]!.GetValue<string>(), stored["copies"]!.GetValue<int>());
    }

    /// <summary>Searches the network and returns the IDs of the matching notes, best match first.</summary>
    public static async Task<IReadOnlyList<string>> RecallAsync(ChildPeer peer, string query, int limit, CancellationToken cancellationToken)
    {
        var request = new JsonObject
        {
            ["query"] = query,
            ["scope"] = "network",
            ["limit"] = limit,
        };
        return [.. (await peer.Api.CallAsync("memory.recall", request, cancellationToken))!.AsArray().Select(note => note!["id"]!.GetValue<string>())];
    }

    private static async Task<(int Holders, int Held)> GetStatusAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        try
        {
            var state = (await peer.Api.CallAsync("memory.status", null, cancellationToken))!;
            return (state["holders"]!.GetValue<int>(), state["held"]!.GetValue<int>());
        }
        catch (CommandException)
        {
            // The peer is still loading its notes.
            return (0, 0);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_peers.Select(peer => peer.DisposeAsync().AsTask()));
        if (!_isPersistent)
        {
            _directory.Delete(recursive: true);
        }
    }

    private string GetDirectory(int index) => Path.Combine(_directory.FullName, $"peer{index}");

    private Task<ChildPeer> StartPeerAsync(int index, CancellationToken cancellationToken) =>
        ChildPeer.StartAsync(
            new ChildPeerOptions($"peer{index}", GetDirectory(index), Bootstrap: Running is [var first, ..] ? first.Listen : null, Arguments: _arguments),
            cancellationToken
        );
}
