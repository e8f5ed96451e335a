using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Stores a DHT routing table in the data directory or in the given database. Only a changed table is written.</summary>
internal sealed class RoutingTableFile(string dataDirectory, string fileName = RoutingTableFile.FileName, DatabaseOptions? database = null) : IRoutingTableStore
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

    private readonly SmallFiles _files = new(dataDirectory, database);
    private HashSet<string> _saved = [];

    /// <inheritdoc/>
    public ValueTask<ReadOnlyMemory<byte>?> LoadAsync(CancellationToken cancellationToken)
    {
        try
        {
            // Read one byte past the limit, which is enough to detect an oversized file.
            var bytes = _files.Read(fileName, RoutingTableSnapshot.MaxBytes + 1);
            return bytes is null ? default : ValueTask.FromResult<ReadOnlyMemory<byte>?>(bytes);
        }
        catch (DatabaseException e)
        {
            throw new IOException(e.Message, e);
        }
    }

    /// <inheritdoc/>
    public ValueTask SaveAsync(ReadOnlyMemory<byte> snapshot, CancellationToken cancellationToken)
    {
        // The order changes with every refresh.
        var addresses = RoutingTableSnapshot.Decode(snapshot).SelectMany(peer => peer.Addresses, (peer, address) => $"{peer.Peer}{address}").ToHashSet();
        if (addresses.Count == 0 || !addresses.SetEquals(_saved))
        {
            _files.Write(fileName, snapshot.ToArray());
            _saved = addresses;
        }

        return ValueTask.CompletedTask;
    }
}
