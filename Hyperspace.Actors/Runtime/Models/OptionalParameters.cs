using System.Collections.Concurrent;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>
/// Finds out by trial which optional parameters a model refuses. A list of model names could not, because users name their own deployments. This type is
/// thread-safe.
/// </summary>
public sealed class OptionalParameters
{
    // Beyond this number, each request finds its refusals again.
    private const int MaxRefusals = 1024;

    private readonly ConcurrentDictionary<(string Model, string Name, string Value), bool> _refused = new();

    /// <summary>Begins a request with the optional parameters that the peer has added or translated. A model may refuse one value and accept another.</summary>
    public Trial Begin(string model, IReadOnlyDictionary<string, string> values) => new(this, model, values);

    /// <summary>The attempts of one request. This type is not thread-safe.</summary>
    public sealed class Trial
    {
        private readonly OptionalParameters _known;
        private readonly string _model;
        private readonly IReadOnlyDictionary<string, string> _values;
        private readonly HashSet<string> _omitted;

        internal Trial(OptionalParameters known, string model, IReadOnlyDictionary<string, string> values)
        {
            _known = known;
            _model = model;
            _values = values;
            _omitted = [.. values.Keys.Where(name => known._refused.ContainsKey((model, name, values[name])))];
        }

        /// <summary>The parameters that the next attempt leaves out.</summary>
        public IReadOnlySet<string> Omitted => _omitted;

        /// <summary>Omits the parameters that a refusal names, or all if it names none. Returns whether to repeat the request.</summary>
        public bool TryOmit(ProviderFault fault)
        {
            var sent = _values.Keys.Except(_omitted).ToList();
            if (fault is not { Kind: FaultKind.Parameter, Status: not 404 } || sent.Count == 0)
            {
                return false;
            }

            _omitted.UnionWith(sent.Exists(fault.Names) ? sent.Where(fault.Names) : sent);
            return true;
        }

        /// <summary>Remembers the omissions after an attempt has succeeded. Until then, the fault may have had another cause.</summary>
        public void Confirm()
        {
            foreach (var name in _omitted.Where(_ => _known._refused.Count < MaxRefusals))
            {
                _known._refused[(_model, name, _values[name])] = true;
            }
        }
    }
}
