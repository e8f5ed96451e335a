using Hyperspace.Actors.Runtime.Models.Chat;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Raises the output limit of the models whose reflections were cut off. This type does no I/O and is not thread-safe.</summary>
internal sealed class AnswerLimits
{
    private const int MaxModels = 64;

    // A limit that is only a little higher would buy another answer that is cut off.
    private const double MinGrowth = 1.25;

    private readonly Dictionary<string, int> _cutOffAt = [];

    // Their providers refused a higher limit, so only a smaller prompt can help.
    private readonly HashSet<string> _capped = [];

    /// <summary>Returns a request's limit, which is raised only as far as the remaining tokens allow.</summary>
    public int Choose(string model, int usual, long remaining)
    {
        var cutOffAt = _cutOffAt.GetValueOrDefault(model);
        var raised = OutputLimits.Raise(cutOffAt);
        return cutOffAt < usual ? usual : (int)Math.Clamp(remaining, Math.Min(raised, (int)(MinGrowth * cutOffAt)), raised);
    }

    /// <summary>Learns from the end of a request, and returns the fault that its proposer should act on.</summary>
    public ModelFault? Observe(string model, int limit, ModelFault? fault)
    {
        if (fault?.Recovery == Recovery.HigherLimit)
        {
            if (_capped.Contains(model) || (_cutOffAt.Count + _capped.Count >= MaxModels && !_cutOffAt.ContainsKey(model)))
            {
                return ModelFault.CutOff;
            }

            _cutOffAt[model] = limit;
        }
        else if (fault?.IsTooLarge == true && _cutOffAt.Remove(model))
        {
            _capped.Add(model);
        }

        return fault;
    }
}
