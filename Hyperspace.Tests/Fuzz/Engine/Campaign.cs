using System.Diagnostics;

namespace Hyperspace.Fuzz.Engine;

/// <summary>The stop conditions and random seed of a fuzzing campaign.</summary>
/// <param name="Duration">The time for which inputs are generated.</param>
/// <param name="Seed">The random seed. The same seed and corpus produce the same inputs.</param>
public sealed record CampaignOptions(TimeSpan Duration, int Seed)
{
    /// <summary>The maximum number of executions. The campaign ends early when it is reached.</summary>
    public long MaxExecutions { get; init; } = long.MaxValue;

    /// <summary>The maximum number of distinct findings. The campaign ends early when it is reached.</summary>
    public int MaxFindings { get; init; } = 20;
}

/// <summary>The progress of a fuzzing campaign.</summary>
/// <param name="Executions">The number of inputs executed.</param>
/// <param name="Elapsed">The time since the campaign started.</param>
/// <param name="Corpus">The number of inputs in the corpus. Each covered an edge that no earlier input covered.</param>
/// <param name="Edges">The number of edges covered, or 0 if the library is not instrumented.</param>
/// <param name="Findings">The number of invariant violations, counted once per kind and location.</param>
public sealed record CampaignStatus(long Executions, TimeSpan Elapsed, int Corpus, int Edges, int Findings);

/// <summary>
/// A coverage-guided search for inputs that violate a target's invariants. An input that covers a new edge of the instrumented library is added to the corpus,
/// and new inputs are mutations of the corpus. Without instrumentation, this is a plain random search around the corpus.
/// </summary>
public sealed class Campaign
{
    // The smallest input for each edge is favored. As in AFL, most mutations start from a favored input.
    private const double FavouredShare = 0.8;

    private readonly FuzzTarget _target;
    private readonly Random _random;
    private readonly Mutator _mutator;
    private readonly CoverageMap _coverage = new();
    private readonly List<byte[]> _corpus = [];
    private readonly Dictionary<int, int> _smallest = [];
    private readonly HashSet<string> _findingKeys = [];
    private readonly List<(byte[] Input, Finding Finding)> _findings = [];
    private readonly long _start = Stopwatch.GetTimestamp();
    private List<int> _favoured = [];
    private long _executions;
    private byte[] _current = [];
    private long _currentSince = Stopwatch.GetTimestamp();

    public Campaign(FuzzTarget target, CampaignOptions options)
    {
        _target = target;
        Options = options;
        _random = new Random(options.Seed);
        _mutator = new Mutator(_random, target.MaxLength, target.Dictionary);
    }

    /// <summary>The options of this campaign.</summary>
    public CampaignOptions Options { get; }

    /// <summary>A callback that is invoked for each finding, after its input has been minimized.</summary>
    public Action<byte[], Finding>? OnFinding { get; init; }

    /// <summary>A callback that is invoked before each execution, so that the input can be saved in case the process crashes.</summary>
    public Action<byte[]>? OnExecuting { get; init; }

    /// <summary>The findings so far, each with its minimized input.</summary>
    public IReadOnlyList<(byte[] Input, Finding Finding)> Findings => _findings;

    /// <summary>The campaign's progress. Can be read from any thread.</summary>
    public CampaignStatus Status => new(Volatile.Read(ref _executions), Stopwatch.GetElapsedTime(_start), _corpus.Count, _coverage.Edges, _findings.Count);

    /// <summary>The input that is being executed, and its elapsed time. Can be read from any thread to detect a hang.</summary>
    public (byte[] Input, TimeSpan For) Current => (Volatile.Read(ref _current), Stopwatch.GetElapsedTime(Volatile.Read(ref _currentSince)));

    /// <summary>Runs the campaign until a stop condition is reached.</summary>
    public void Run()
    {
        // Run the seeds once first. Static constructors run only once and would otherwise count as new coverage for the first input.
        var seeds = CorpusFolder.ForTarget(_target).Read().Concat(_target.Seeds()).Append([]).ToList();
        seeds.ForEach(s => Execution.Check(_target, s));
        seeds.ForEach(Execute);
        if (_corpus.Count == 0)
        {
            _corpus.AddRange(seeds);
        }

        while (Stopwatch.GetElapsedTime(_start) < Options.Duration && _executions < Options.MaxExecutions && _findings.Count < Options.MaxFindings)
        {
            Execute(_mutator.Mutate(PickParent(), _corpus[_random.Next(_corpus.Count)]));
        }
    }

    /// <summary>Returns the fewest inputs that together cover all discovered edges. Each input is shrunk as far as its edges allow.</summary>
    public IReadOnlyList<byte[]> MinimizeCorpus()
    {
        var footprints = _corpus.ConvertAll(input => (Input: input, Edges: GetEdges(input)));
        var missing = footprints.SelectMany(f => f.Edges).ToHashSet();
        var chosen = new List<byte[]>();
        while (missing.Count > 0)
        {
            var best = footprints.MaxBy(f => (f.Edges.Count(missing.Contains), -f.Input.Length));
            var newEdges = best.Edges.Where(missing.Contains).ToList();
            chosen.Add(InputMinimizer.Shrink(best.Input, candidate => newEdges.TrueForAll(GetEdges(candidate).Contains)));
            missing.ExceptWith(newEdges);
        }

        return chosen;
    }

    private HashSet<int> GetEdges(byte[] input)
    {
        _coverage.Begin();
        Execution.Check(_target, input);
        return _coverage.GetCoveredEdges();
    }

    private byte[] PickParent() =>
        _favoured.Count > 0 && _random.NextDouble() < FavouredShare ? _corpus[_favoured[_random.Next(_favoured.Count)]] : _corpus[_random.Next(_corpus.Count)];

    private void Execute(byte[] input)
    {
        OnExecuting?.Invoke(input);
        Volatile.Write(ref _current, input);
        Volatile.Write(ref _currentSince, Stopwatch.GetTimestamp());
        _coverage.Begin();
        var finding = Execution.Check(_target, input);
        _executions++;
        if (finding is not null)
        {
            Report(input, finding);
        }
        else if (_coverage.End())
        {
            AddToCorpus(input);
        }
    }

    private void AddToCorpus(byte[] input)
    {
        var index = _corpus.Count;
        _corpus.Add(input);
        foreach (var edge in _coverage.GetCoveredEdges())
        {
            if (!_smallest.TryGetValue(edge, out var smallestIndex) || _corpus[smallestIndex].Length > input.Length)
            {
                _smallest[edge] = index;
            }
        }

        _favoured = [.. _smallest.Values.Distinct()];
    }

    private void Report(byte[] input, Finding finding)
    {
        if (_findingKeys.Add(GetFindingKey(finding)))
        {
            var smallest = InputMinimizer.Shrink(input, candidate =>
                Execution.Check(_target, candidate) is { } f && GetFindingKey(f) == GetFindingKey(finding)
            );
            _findings.Add((smallest, finding));
            OnFinding?.Invoke(smallest, finding);
        }
    }

    /// <summary>Returns the key that deduplicates findings. The key is the finding's kind and, for exceptions, the innermost stack frame.</summary>
    private static string GetFindingKey(Finding finding) =>
        finding.Kind
        + finding
            .Detail.Split('\n')
            .FirstOrDefault(line =>
                line.TrimStart().StartsWith("at ", StringComparison.Ordinal) && !line.Contains(nameof(Invariant), StringComparison.Ordinal)
            );
}
