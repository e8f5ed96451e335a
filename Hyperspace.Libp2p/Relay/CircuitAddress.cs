using System.Diagnostics.CodeAnalysis;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Relay;

/// <summary>The parts of a circuit address, <c>/…/p2p/RELAY/p2p-circuit[/p2p/TARGET]</c>. Circuits through more than one relay are not supported.</summary>
/// <param name="Relay">The relay's peer id.</param>
/// <param name="RelayAddress">The relay's address including its <c>/p2p</c> component, or null if only its peer id is specified.</param>
/// <param name="Target">The destination's peer id, or null if it is not specified.</param>
internal sealed record CircuitAddress(PeerId Relay, Multiaddr? RelayAddress, PeerId? Target)
{
    private const string Marker = "p2p-circuit";

    public static bool TryParse(Multiaddr address, [NotNullWhen(true)] out CircuitAddress? circuit)
    {
        circuit = null;
        var parts = address.ToString().Split("/" + Marker);
        if (
            parts is not [{ Length: > 0 } before, var after]
            || !Multiaddr.TryParse(before, out var relayAddress)
            || relayAddress.PeerId is not { } relay
            || !TryParseTarget(after, out var target)
        )
        {
            return false;
        }

        circuit = new CircuitAddress(relay, relayAddress.Components.Count > 1 ? relayAddress : null, target);
        return true;
    }

    private static bool TryParseTarget(string text, out PeerId? target)
    {
        target = null;
        if (text.Length == 0)
        {
            return true;
        }

        target = Multiaddr.TryParse(text, out var rest) && rest.Components.Count == 1 ? rest.PeerId : null;
        return target is not null;
    }
}
