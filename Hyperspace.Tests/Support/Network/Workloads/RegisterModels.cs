using System.Text.Json;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Network.Workloads;

/// <summary>Overwrites one value per peer. A peer must read its last acknowledged value, or that of a later request that failed.</summary>
internal abstract class RegisterModel : IWorkloadModel
{
    private readonly Dictionary<TestPeer, HashSet<string?>> _allowed = [];
    private readonly HashSet<TestPeer> _writing = [];

    protected RegisterModel(Workload workload)
    {
        Workload = workload;
        workload.Disasters.LosingData += peer => _allowed.Remove(peer);
    }

    public int Weight => 3;

    protected Workload Workload { get; }

    public async Task RunAsync(TestPeer peer, Random random)
    {
        if (!_writing.Add(peer))
        {
            return;
        }

        var (value, isAcknowledged) = await WriteAsync(peer, _allowed.GetValueOrDefault(peer)?.First(), random);
        if (isAcknowledged)
        {
            _allowed[peer] = [];
        }

        _allowed.GetValueOrDefault(peer)?.Add(value);
        _writing.Remove(peer);
    }

    public async IAsyncEnumerable<string> CheckAsync()
    {
        foreach (var (peer, allowed) in _allowed)
        {
            if (await ReadAsync(peer) is var value && !allowed.Contains(value))
            {
                yield return $"Latest write: {peer} reads '{value}' instead of '{string.Join("' or '", allowed)}' ({GetType().Name}).";
            }
        }
    }

    /// <summary>Replaces or deletes the last acknowledged value. Null stands for no value.</summary>
    protected abstract Task<(string? Value, bool IsAcknowledged)> WriteAsync(TestPeer peer, string? last, Random random);

    protected abstract Task<string?> ReadAsync(TestPeer peer);
}

/// <summary>Creates and revokes a token.</summary>
internal sealed class TokenModel(Workload workload) : RegisterModel(workload)
{
    private const string Name = "contractor";

    protected override async Task<(string?, bool)> WriteAsync(TestPeer peer, string? last, Random random) =>
        last is null
            ? (Name, await Workload.TryAsync(peer, new TokenCreate(Name, Audience: "private"), Name) is not null)
            : (null, await Workload.TryAsync(peer, new TokenRevoke(Name), Name) is not null);

    protected override async Task<string?> ReadAsync(TestPeer peer) =>
        (await peer.CallAsync(new TokenList())).FirstOrDefault(token => token.Name == Name)?.Name;
}

/// <summary>Updates a keyed note. There are few texts, so an update often repeats an earlier one.</summary>
internal sealed class KeyedNoteModel(Workload workload) : RegisterModel(workload)
{
    private const string PrivateKey = "deploys";
    private const string SharedKey = "team-deploys";
    private static readonly string[] Texts = ["Deploys are frozen.", "Deploys are open.", "Deploys need a review."];

    /// <summary>Has both admins update a shared key while they are apart. The later update must win, so their clocks must be correct.</summary>
    public async Task UpdateApartAsync(Random random)
    {
        var (first, last) = (Texts[0], Texts[2 * random.Next(2)]);
        await StoreAsync(Workload.Admins[0], first);
        await Workload.ExpectAsync(() => CheckSharedAsync(first));
        Workload.Network.Partition([Workload.Admins[0]]);
        await StoreAsync(Workload.Admins[1], Texts[1]);
        await Workload.Network.PassAsync(TimeSpan.FromSeconds(1));
        await StoreAsync(Workload.Admins[0], last);
        Workload.Network.Heal();
        await Workload.ExpectAsync(() => CheckSharedAsync(last));

        static Task StoreAsync(TestPeer peer, string text) => peer.CallAsync(CreateRequest(text, SharedKey, TestNetwork.CircleName));
    }

    protected override async Task<(string?, bool)> WriteAsync(TestPeer peer, string? last, Random random)
    {
        var text = random.Pick(Texts);
        return (text, await Workload.TryAsync(peer, CreateRequest(text, PrivateKey, "private"), text) is not null);
    }

    protected override Task<string?> ReadAsync(TestPeer peer) => ReadAsync(peer, PrivateKey);

    private static MemoryStore CreateRequest(string text, string key, string audience) =>
        new(JsonSerializer.SerializeToElement(text), Audience: audience, Key: key);

    private static async Task<string?> ReadAsync(TestPeer peer, string key) =>
        (await peer.CallInAllCirclesAsync(new MemoryList())).SingleOrDefault(note => note.Key == key)?.Content;

    private async IAsyncEnumerable<string> CheckSharedAsync(string expected)
    {
        foreach (var member in Workload.Members.Expected)
        {
            if (await ReadAsync(member, SharedKey) is var text && text != expected)
            {
                yield return $"Latest write: {member} reads '{text}' instead of '{expected}' under a shared key.";
            }
        }
    }
}
