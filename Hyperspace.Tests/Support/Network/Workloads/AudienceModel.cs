using System.Text;
using System.Text.RegularExpressions;

namespace Hyperspace.Tests.Network.Workloads;

/// <summary>Gives each text a unique marker, and searches for the markers in everything that a peer has received or stored.</summary>
internal sealed partial class AudienceModel : IWorkloadModel
{
    private readonly Workload _workload;
    private readonly Dictionary<string, HashSet<TestPeer>> _readers = [];

    public AudienceModel(Workload workload) => _workload = workload;

    public int Weight => 0;

    /// <summary>Returns the markers in a text.</summary>
    public static IEnumerable<string> FindMarkers(string text) => Marker().Matches(text).Select(match => match.Value);

    /// <summary>Returns a new marker that only the specified peers may receive.</summary>
    public string MarkFor(params IEnumerable<TestPeer> readers)
    {
        var marker = $"marker{_readers.Count:000}";
        _readers[marker] = [.. readers];
        return marker;
    }

    /// <summary>Returns a new marker that its author and the circle's present and future members may receive.</summary>
    public string MarkForCircle(TestPeer author)
    {
        var marker = MarkFor([author, .. _workload.Members.GetReaders(author)]);
        _workload.Members.Joining += peer => _readers[marker].Add(peer);
        return marker;
    }

    public Task RunAsync(TestPeer peer, Random random) => Task.CompletedTask;

    public IAsyncEnumerable<string> CheckAsync()
    {
        foreach (var peer in _workload.Network.Peers)
        {
            peer.Wiretap.Read().ToList().ForEach(stream => Check(peer, stream.Protocol, stream.Content));
        }

        return AsyncEnumerable.Empty<string>();
    }

    /// <summary>Searches the databases, because circle traffic is encrypted. Stop the peers first: reading a file releases SQLite's locks.</summary>
    public void CheckDisks()
    {
        foreach (var peer in _workload.Network.Peers)
        {
            foreach (var file in Directory.EnumerateFiles(peer.DataDirectory, "*.db*", SearchOption.AllDirectories))
            {
                Check(peer, Path.GetFileName(file), File.ReadAllText(file, Encoding.Latin1));
            }
        }
    }

    [GeneratedRegex("marker[0-9]{3}")]
    private static partial Regex Marker();

    private void Check(TestPeer peer, string place, string content)
    {
        if (FindMarkers(content).FirstOrDefault(marker => _readers.GetValueOrDefault(marker)?.Contains(peer) == false) is { } leaked)
        {
            throw new ViolationException($"Audience: {peer} has {leaked} in {place}, but only [{string.Join(", ", _readers[leaked])}] may receive it.");
        }
    }
}
