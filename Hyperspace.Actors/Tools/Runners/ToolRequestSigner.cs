using System.Collections.Immutable;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>The caller, request id and price of a tool call.</summary>
/// <param name="Key">The caller and its request id.</param>
/// <param name="Price">The price paid for the call.</param>
internal sealed record PricedCall(CallKey Key, ToolPrice Price)
{
    /// <summary>Receives the tool's progress reports, or null if the caller wants none. The callback must not block.</summary>
    public Action<ToolProgress>? OnProgress { get; init; }

    /// <inheritdoc cref="Sales.ToolOrder.ConversationTag"/>
    public string ConversationTag { get; init; } = "";

    /// <inheritdoc cref="WorkerCommands.Assign.Lessons"/>
    public TaskLessons? Lessons { get; init; }

    /// <summary>The party that receives the result.</summary>
    public WorkCaller Caller { get; init; } = WorkCaller.Stranger;

    /// <summary>The contents of the parameters' files by their hashes, for a runner that attaches files.</summary>
    public IReadOnlyDictionary<string, byte[]> Files { get; init; } = ImmutableDictionary<string, byte[]>.Empty;

    /// <summary>The party to which the call's conversation belongs.</summary>
    public string ConversationOwner => ConversationTag.Length == 0 ? Key.Caller : $"{Key.Caller} {ConversationTag}";
}

/// <summary>
/// Adds the caller's identity and the price to each request for an HTTP tool. The request is then signed with this peer's key, using HTTP Message Signatures
/// (RFC 9421). The tool's server can thus verify that a request came from this peer. The format is documented in docs/guides/tools.md.
/// </summary>
internal sealed class ToolRequestSigner(PeerIdentity identity, TimeProvider time)
{
    private const string Label = "hyperspace";

    /// <summary>
    /// Adds two sets of headers to an HTTP request: those that describe the tool call, and those that carry the signature. Existing headers with the same names
    /// are replaced.
    /// </summary>
    /// <param name="request">The request to sign, with its URL already set.</param>
    /// <param name="body">The request body.</param>
    /// <param name="tool">The tool's name.</param>
    /// <param name="call">The caller, request id and price.</param>
    public void Sign(HttpRequestMessage request, ReadOnlySpan<byte> body, string tool, PricedCall call)
    {
        (string Name, string Value)[] headers =
        [
            ("content-digest", $"sha-256=:{Convert.ToBase64String(SHA256.HashData(body))}:"),
            ("hyperspace-tool", tool),
            ("hyperspace-buyer", Uri.EscapeDataString(call.Key.Caller)),
            ("hyperspace-request", Uri.EscapeDataString(call.Key.RequestId)),
            ("hyperspace-price", call.Price.ToString()),
        ];
        var (parameters, text) = BuildSignatureBase(
            [("@method", request.Method.Method), ("@path", request.RequestUri!.AbsolutePath), .. headers],
            $";created={time.GetUtcNow().ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture)};keyid=\"{identity.PeerId}\";alg=\"ed25519\""
        );
        var signature = Convert.ToBase64String(identity.Keys.Sign(Encoding.UTF8.GetBytes(text)));
        foreach (var (name, value) in headers.Append(("signature-input", $"{Label}={parameters}")).Append(("signature", $"{Label}=:{signature}:")))
        {
            request.Headers.Remove(name);
            request.Headers.TryAddWithoutValidation(name, value);
        }
    }

    /// <summary>Builds the signature parameters and the signature base for a list of components (RFC 9421, 2.5).</summary>
    internal static (string Parameters, string Text) BuildSignatureBase(IReadOnlyList<(string Name, string Value)> components, string extraParameters)
    {
        var parameters = $"({string.Join(' ', components.Select(c => $"\"{c.Name}\""))}){extraParameters}";
        var lines = components.Select(c => $"\"{c.Name}\": {c.Value}").Append($"\"@signature-params\": {parameters}");
        return (parameters, string.Join('\n', lines));
    }
}
