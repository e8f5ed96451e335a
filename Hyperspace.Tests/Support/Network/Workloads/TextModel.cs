using System.Text.Json;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Network.Workloads;

/// <summary>
/// Writes and deletes private and shared texts. An acknowledged write must be at every peer of its audience, and an acknowledged deletion at none. After a
/// failed request either result is correct, but it must be the same at every member.
/// </summary>
internal abstract class TextModel(Workload workload) : IWorkloadModel
{
    private readonly List<Text> _texts = [];

    public int Weight => 5;

    protected Workload Workload => workload;

    /// <summary>The IDs of the shared texts that every member has.</summary>
    public IEnumerable<string> SharedIds => _texts.Where(text => text is { IsShared: true, Exists: true }).Select(text => text.Id!);

    public Task BeginRoundAsync()
    {
        _texts.ForEach(text => text.IsSettled = true);
        return Task.CompletedTask;
    }

    /// <summary>Writes a text at a peer that has been removed without knowing it. The text must end at no member.</summary>
    public async Task WriteAfterRemovalAsync(TestPeer peer)
    {
        var text = new Text(peer, workload.Audiences.MarkForCircle(peer), IsShared: true) { Exists = false };
        _texts.Add(text);
        await WriteAsync(peer, text.Marker, $"Remember {text.Marker} from a thief.", TestNetwork.CircleName);
    }

    public async Task RunAsync(TestPeer peer, Random random)
    {
        if (
            random.Next(5) == 0
            && _texts.FindAll(text => text.Author == peer && text.Exists == true && (!text.IsShared || workload.Members.IsSettled(peer))) is { Count: > 0 } own
        )
        {
            var old = random.Pick(own);
            (old.Exists, old.IsSettled) = (null, false);
            old.Exists = await DeleteAsync(peer, old.Id!, old.Marker) ? false : null;
            return;
        }

        await WriteAsync(peer, isShared: random.Next(4) > 0 && workload.Members.Expected.Contains(peer), random);
    }

    /// <summary>Writes a new text for the circle, or for its author alone.</summary>
    public async Task WriteAsync(TestPeer peer, bool isShared, Random random)
    {
        var text = new Text(peer, isShared ? workload.Audiences.MarkForCircle(peer) : workload.Audiences.MarkFor(peer), isShared);
        _texts.Add(text);

        // A removal accepts only the texts that have reached another member. A private text exists on one disk only.
        workload.Disasters.LosingData += victim => text.Exists = !isShared && victim == peer ? null : text.Exists;
        workload.Members.Leaving += leaving => _ = isShared && !text.IsSettled && leaving == peer && _texts.Remove(text);

        // Similar texts would be merged.
        var words = string.Join(' ', Enumerable.Range(0, 6).Select(_ => random.GetString("abcdefghijklmnopqrstuvwxyz", 6)));
        text.Id = await WriteAsync(peer, text.Marker, $"Remember {text.Marker} {words}.", isShared ? TestNetwork.CircleName : "private");
        text.Exists = text.Id is null ? null : true;
    }

    public async IAsyncEnumerable<string> CheckAsync()
    {
        var markers = new Dictionary<TestPeer, List<string>>();
        foreach (var peer in workload.Network.Peers)
        {
            markers[peer] = [.. (await ReadAsync(peer)).SelectMany(AudienceModel.FindMarkers)];
        }

        foreach (var text in _texts)
        {
            if (markers.Keys.Except([text.Author, .. workload.Members.Expected]).FirstOrDefault(p => markers[p].Contains(text.Marker)) is { } former)
            {
                yield return $"Former member: {former} still reads {text.Marker} by {text.Author} ({GetType().Name}).";
            }

            var holders = (text.IsShared ? workload.Members.Expected : (IEnumerable<TestPeer>)[text.Author]).ToLookup(p => markers[p].Contains(text.Marker));
            if (holders[text.Exists != true].Any() && (text.Exists is not null || holders[false].Any()))
            {
                var rule = text.Exists switch
                {
                    true => "Acknowledged write",
                    false => "Acknowledged deletion",
                    null => "Convergence",
                };
                yield return $"{rule}: {text.Marker} by {text.Author} is at [{string.Join(", ", holders[true])}] "
                    + $"and not at [{string.Join(", ", holders[false])}] ({GetType().Name}).";
            }
        }
    }

    /// <summary>Stores a text. Returns its id, or null if the request failed.</summary>
    protected abstract Task<string?> WriteAsync(TestPeer peer, string marker, string text, string audience);

    /// <summary>Deletes a text. Returns whether the request was acknowledged.</summary>
    protected abstract Task<bool> DeleteAsync(TestPeer peer, string id, string marker);

    protected abstract Task<IEnumerable<string>> ReadAsync(TestPeer peer);

    private sealed record Text(TestPeer Author, string Marker, bool IsShared)
    {
        public string? Id { get; set; }

        /// <summary>Whether the text must exist, or null if the last request was not acknowledged.</summary>
        public bool? Exists { get; set; }

        /// <summary>Whether the last change was made in an earlier round, so that every member has it.</summary>
        public bool IsSettled { get; set; }
    }
}

internal sealed class LessonModel(Workload workload) : TextModel(workload)
{
    protected override async Task<string?> WriteAsync(TestPeer peer, string marker, string text, string audience) =>
        (await Workload.TryAsync(peer, new LessonsAdd(text, Audience: audience), $"{marker} for {audience}"))?.Id;

    protected override async Task<bool> DeleteAsync(TestPeer peer, string id, string marker) =>
        await Workload.TryAsync(peer, new LessonsDelete(id), marker) is not null;

    protected override async Task<IEnumerable<string>> ReadAsync(TestPeer peer) =>
        (await peer.CallInAllCirclesAsync(new LessonsList(Limit: 100))).Lessons.Select(lesson => lesson.Text);
}

internal sealed class NoteModel(Workload workload) : TextModel(workload)
{
    protected override async Task<string?> WriteAsync(TestPeer peer, string marker, string text, string audience) =>
        (await Workload.TryAsync(peer, new MemoryStore(JsonSerializer.SerializeToElement(text), Audience: audience), $"{marker} for {audience}"))?.Id;

    protected override async Task<bool> DeleteAsync(TestPeer peer, string id, string marker) =>
        await Workload.TryAsync(peer, new MemoryForget(id), marker) is { Forgotten: > 0 };

    protected override async Task<IEnumerable<string>> ReadAsync(TestPeer peer) =>
        (await peer.CallInAllCirclesAsync(new MemoryRecall("remember", Limit: 50))).Select(note => note.Content);
}
