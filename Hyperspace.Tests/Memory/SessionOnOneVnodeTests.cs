using Hyperspace.Contracts.Memory;

namespace Hyperspace.Tests.Memory;

public class SessionOnOneVnodeTests
{
    [Fact]
    public async Task Recall_finds_all_notes_when_they_are_concentrated_on_one_vnode()
    {
        await using var mesh = await MemoryMesh.StartAsync(6);
        string[] notes = [.. Enumerable.Range(0, 10).Select(i => $"The ferry number {i} leaves at noon.")];
        await Task.WhenAll(notes.Select(mesh.Members[0].StoreAsync));

        // The author and three replica peers have the notes locally. The other two peers must fetch all of them.
        foreach (var member in mesh.Members)
        {
            var found = await member.AskAsync<MemoriesFound>(new MemoryCommands.Recall("ferry", MemoryScopes.Network, Limit: notes.Length));
            Assert.Equal(notes, found.Notes.Select(note => note.Content).Order(StringComparer.Ordinal));
        }
    }
}
