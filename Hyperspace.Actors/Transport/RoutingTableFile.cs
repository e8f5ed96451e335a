using Hyperspace.Actors.Common;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Actors.Transport;

/// <summary>Stores a DHT routing table in the data directory. Each save replaces the whole file.</summary>
internal sealed class RoutingTableFile(string dataDirectory, string fileName = RoutingTableFile.FileName) : IRoutingTableStore
{
    /// <summary>The name of the routing table file.</summary>
    public const string FileName = "dht-peers";

    /// <summary>
    /// The name of the routing table file that is used when this peer joins the public network. The file is separate so that its strangers are not dialed
    /// when the network mode is off.
    /// </summary>
    public const string NetworkFileName = "network-dht-peers";

    /// <summary>The name of the file with the known servers of the public IPFS DHT.</summary>
    public const string PublicDhtFileName = "ipfs-servers";

    private readonly string _path = Path.Combine(dataDirectory, fileName);

    /// <inheritdoc/>
    public async ValueTask<ReadOnlyMemory<byte>?> LoadAsync(CancellationToken cancellationToken)
    {
        try
        {
            var file = File.OpenRead(_path);
            await using (file.ConfigureAwait(false))
            {
                // Read one byte past the limit, which is enough to detect an oversized file.
                var bytes = new byte[Math.Min(file.Length, RoutingTableSnapshot.MaxBytes + 1)];
                var length = await file.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, cancellationToken).ConfigureAwait(false);
                return bytes.AsMemory(0, length);
            }
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }

    /// <inheritdoc/>
    public ValueTask SaveAsync(ReadOnlyMemory<byte> snapshot, CancellationToken cancellationToken)
    {
        PrivateFiles.Write(_path, snapshot.Span);
        return ValueTask.CompletedTask;
    }
}
