namespace Hyperspace.Benchmarks.Simulation.Attacks;

/// <summary>The available attacks, keyed by name.</summary>
internal static class AttackCatalogue
{
    private static readonly Dictionary<string, Func<Attack>> Attacks = new Func<Attack>[]
    {
        static () => new SybilAttack(),
        static () => new EclipsePeerAttack(),
        static () => new EclipsePublisherAttack(),
        static () => new CensorAttack(),
        static () => new CovertFlashAttack(),
        static () => new ColdBootAttack(),
        static () => new ColocationAttack(),
        static () => new IHaveSpamAttack(),
        static () => new IWantSpamAttack(),
        static () => new GraftSpamAttack(),
        static () => new IDontWantSpamAttack(),
        static () => new InvalidMessagesAttack(),
        static () => new BrokenPromisesAttack(),
    }.ToDictionary(static create => create().Name);

    public static IReadOnlyCollection<string> Names => Attacks.Keys;

    /// <summary>Creates the attack with the given name, or returns null if the name is unknown.</summary>
    public static Attack? Find(string name) => Attacks.TryGetValue(name, out var create) ? create() : null;
}
