using System.Buffers.Text;
using System.CommandLine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace identity</c> command, which works without a running peer and creates the keys if they do not exist.</summary>
internal static class IdentityCommand
{
    public static Command Create() =>
        new Command("identity", "Show the peer ID and wallet address. Creates the keys if they do not exist.").Runs(async cli =>
        {
            var identity = Load(cli.Parsed);
            var fields = new
            {
                PeerId = identity.PeerId.ToString(),
                PublicKey = Base64Url.EncodeToString(identity.Keys.PublicKey.Raw.Span),
                WalletAddress = Hex.Encode(identity.Wallet.Address.Span),
                DataDirectory = cli.Data,
            };
            await cli.PrintAsync(fields, Print.Fields);
        });

    /// <summary>Loads the identity from the data directory specified on the command line, creating it if it does not exist.</summary>
    /// <exception cref="CommandException">The key files are unusable.</exception>
    public static PeerIdentity Load(ParseResult parsed)
    {
        var data = parsed.GetValue(CommonOptions.Data)!.FullName;
        ConfigurationFile.Update(data);
        return IdentityStore.LoadOrCreate(data, RealTime.Clock);
    }
}
