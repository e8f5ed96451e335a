using Hyperspace.Contracts.Memory;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

[ThoroughClass]
public class SessionOnOneVnodeTests : VirtualTimeTest
{
    [Fact]
    public async Task Recall_finds_all_notes_when_they_are_concentrated_on_one_vnode()
    {
        var peers = await Network.StartCircleAsync(6);
        string[] notes = [.. Enumerable.Range(0, 10).Select(i => $"The ferry number {i} leaves at noon.")];
        await Task.WhenAll(notes.Select(peers[0].PublishNoteAsync));

        // The author and three replica peers have the notes locally. The other two peers must fetch all of them.
        foreach (var member in peers)
        {
            var found = await member.AskMemoryAsync<MemoriesFound>(new MemoryCommands.Recall("ferry", MemoryScopes.Network, Limit: notes.Length));
            Assert.Equal(notes, found.Notes.Select(note => note.Content).Order(StringComparer.Ordinal));
        }
    }
}
