using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Backends;

/// <summary>
/// The body of one request to a model server, which loses the fields that this peer added if the server refuses them. A field is changed only if the refusal
/// names it, because the seller's limit and usage depend on these fields, and a buyer can provoke other refusals.
/// </summary>
internal sealed partial class BackendRequest
{
    private const string OldLimit = "max_tokens";
    private const string NewLimit = "max_completion_tokens";
    private const string Stream = "stream";

    private static readonly string[] AddedFields = ["stream_options", "encoding_format", OldLimit, Stream];

    // Some models refuse a stream only together with one of these fields.
    private static readonly string[] StreamConflicts = ["tools", "response_format", "logprobs"];
    private static readonly string[] HistoryFields = [.. ProviderState.Names, "reasoning_content"];

    private readonly Dictionary<string, OptionalParameters.Trial> _trials;
    private readonly ConcurrentDictionary<string, int>? _refusedLimits;
    private readonly string _model;
    private int? _refusedLimit;

    /// <summary>Takes a body, and changes the fields that its model is known to refuse.</summary>
    /// <param name="body">The body.</param>
    /// <param name="refused">The fields that the server's models refuse.</param>
    /// <param name="refusedLimits">The lowest output limit that each model has refused, or null if the body's limit must not be lowered.</param>
    public BackendRequest(JsonObject body, OptionalParameters refused, ConcurrentDictionary<string, int>? refusedLimits = null)
    {
        Body = body;
        _model = body["model"].Text()!;
        _refusedLimits = refusedLimits;
        var conflicts = string.Concat(StreamConflicts.Where(body.ContainsKey));
        _trials = AddedFields
            .Where(body.ContainsKey)
            .ToDictionary(name => name, name => refused.Begin(_model, new Dictionary<string, string> { [name] = name == Stream ? conflicts : "" }));
        foreach (var name in _trials.Values.SelectMany(trial => trial.Omitted))
        {
            Omit(name);
        }

        while (CanLowerLimit && _refusedLimits!.TryGetValue(_model, out var tooHigh) && Limit >= tooHigh)
        {
            Body[LimitName] = Limit / 2;
        }
    }

    /// <summary>The body of the next attempt.</summary>
    public JsonObject Body { get; }

    /// <summary>Whether the next attempt asks for a stream. Ollama streams by default.</summary>
    public bool IsStream => (bool?)Body[Stream] ?? true;

    private string LimitName => Body.ContainsKey(NewLimit) ? NewLimit : OldLimit;

    private int? Limit => (int?)Body[LimitName];

    private bool CanLowerLimit => _refusedLimits is not null && Limit >= 2 * OutputLimits.MinTokens;

    /// <summary>Changes the field that a fault names. Returns whether to repeat the request.</summary>
    public bool TryAdapt(ProviderFault fault) => (fault.Kind == FaultKind.Parameter && TryOmit(fault)) || TryLowerLimit(fault);

    /// <summary>Remembers the changes after an attempt has succeeded.</summary>
    public void Confirm()
    {
        foreach (var trial in _trials.Values)
        {
            trial.Confirm();
        }

        if (_refusedLimit is { } limit)
        {
            _refusedLimits![_model] = limit;
        }
    }

    private bool TryOmit(ProviderFault fault)
    {
        if (HistoryFields.Where(fault.Names).Any(RemoveFromHistory))
        {
            return true;
        }

        if (AddedFields.FirstOrDefault(name => Body.ContainsKey(name) && IsRefused(name, fault)) is not { } refused || !_trials[refused].TryOmit(fault))
        {
            return false;
        }

        Omit(refused);
        return true;
    }

    // Some servers count the limit against the context. That depends on the prompt, so it is not remembered.
    private bool TryLowerLimit(ProviderFault fault)
    {
        if (!CanLowerLimit || !(fault.Kind == FaultKind.Size || OutputLimits.IsRefused(fault)))
        {
            return false;
        }

        _refusedLimit = fault.Kind == FaultKind.Size ? _refusedLimit : Limit;
        Body[LimitName] = Limit / 2;
        return true;
    }

    private static bool IsRefused(string name, ProviderFault fault) =>
        name switch
        {
            OldLimit => OutputLimits.NeedsOtherName(fault),
            Stream => StreamWord().IsMatch($"{fault.Parameter} {fault.Reason}"),
            _ => fault.Names(name),
        };

    [GeneratedRegex(@"\bstream(?:ing)?\b", RegexOptions.IgnoreCase)]
    private static partial Regex StreamWord();

    private void Omit(string name)
    {
        if (name == Stream)
        {
            Body[Stream] = false;
            Body.Remove("stream_options");
        }
        else if (Body.Remove(name, out var value) && name == OldLimit)
        {
            Body[NewLimit] = value;
        }
    }

    // The conversation may come from another provider. This is not remembered, because one buyer's invalid state would cost all others theirs.
    private bool RemoveFromHistory(string name)
    {
        var holders = Body["messages"].Objects().SelectMany(message => message["tool_calls"].Objects().Append(message));
        var found = holders.Where(holder => holder.ContainsKey(name)).ToList();
        found.ForEach(holder => holder.Remove(name));
        return found.Count > 0;
    }
}
