using System.Diagnostics;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>
/// Tests durability by killing peers (SIGKILL) right after notes are acknowledged, and searching for every note from the surviving peers while the killed peers
/// stay down. An acknowledged note is on three disks: its author's and those of two other peers. It must survive the loss of any one or two peers.
/// </summary>
internal static class KillPart
{
    private const int Peers = 6;
    private const int NotesPerRound = 12;

    public static async Task<IReadOnlyList<Figure>> RunAsync(int rounds, Action<string> progress, CancellationToken cancellationToken)
    {
        await using var peers = await MemoryPeers.StartAsync(Peers, cancellationToken);
        var one = await KillAsync(peers, rounds, 1, progress, cancellationToken);
        var two = await KillAsync(peers, Math.Max(1, rounds / 3), 2, progress, cancellationToken);
        return
        [
            new Figure($"acknowledged notes not found, one of {Peers} peers killed, {rounds} rounds", one.Missing, $"of {one.Notes}", AtMost: 0),
            new Figure($"acknowledged notes not found, two of {Peers} peers killed, {Math.Max(1, rounds / 3)} rounds", two.Missing, $"of {two.Notes}"),
            new Figure("acknowledged notes still not found after one minute", one.Lost + two.Lost, "", AtMost: 0),
        ];
    }

    private static async Task<(int Notes, int Missing, int Lost)> KillAsync(
        MemoryPeers peers,
        int rounds,
        int killed,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        var (notes, missing, lost) = (0, 0, 0);
        for (var round = 0; round < rounds; round++)
        {
            // Rotate both the killed peers and the author through all peers.
            var victims = Enumerable.Range(0, killed).Select(i => (round + (i * (1 + (round / Peers % (Peers - 1))))) % Peers).Distinct().ToList();
            var author = peers[round / Peers % Peers];
            var stored = await Task.WhenAll(
                Enumerable
                    .Range(0, NotesPerRound)
                    .Select(async i =>
                    {
                        var word = $"q{killed}r{round}n{i}";
                        var (id, _) = await MemoryPeers.StoreAsync(author, $"The password of the day is {word}.", $"{killed}-{round}-{i}", cancellationToken);
                        return (Word: word, Id: id);
                    })
            );
            victims.ForEach(victim => peers[victim].Kill());
            var readers = peers.Running.Where(peer => !victims.Any(victim => ReferenceEquals(peers[victim], peer))).ToList();
            notes += stored.Length;
            for (var i = 0; i < stored.Length; i++)
            {
                var reader = readers[(round + i) % readers.Count];
                if (!await IsFoundAsync(reader, stored[i], cancellationToken))
                {
                    missing++;
                    lost += await IsFoundEventuallyAsync(reader, stored[i], cancellationToken) ? 0 : 1;
                }
            }

            progress($"{killed} killed, round {round + 1}: {missing} of {notes} notes not found");
            foreach (var victim in victims)
            {
                await peers.RestartAsync(victim, cancellationToken);
            }

            await peers.WaitUntilSettledAsync(cancellationToken);
        }

        return (notes, missing, lost);
    }

    /// <summary>Retries the search for up to a minute, while a peer that has the note replicates it to the other replicas.</summary>
    private static async Task<bool> IsFoundEventuallyAsync(ChildPeer reader, (string Word, string Id) note, CancellationToken cancellationToken)
    {
        for (var since = Stopwatch.StartNew(); since.Elapsed < TimeSpan.FromMinutes(1); )
        {
            if (await IsFoundAsync(reader, note, cancellationToken))
            {
                return true;
            }

            await Task.Delay(500, cancellationToken);
        }

        return false;
    }

    private static async Task<bool> IsFoundAsync(ChildPeer reader, (string Word, string Id) note, CancellationToken cancellationToken) =>
        (await MemoryPeers.RecallAsync(reader, note.Word, 10, cancellationToken)).Contains(note.Id);
}
