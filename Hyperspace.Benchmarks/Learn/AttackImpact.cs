namespace Hyperspace.Benchmarks.Learn;

/// <summary>The impact of a poisoning attack. Values are fractions of queries or trust weights, from 0 to 1.</summary>
/// <param name="Accuracy">The fraction of queries for which honest peers rank the correct tool first.</param>
/// <param name="PromotionRate">The fraction of all other tools' queries for which the promoted tool ranks first.</param>
/// <param name="TargetedRate">The fraction of the rival's queries for which the promoted tool ranks first.</param>
/// <param name="NewPeerTargetedRate">
/// The fraction of the rival's queries for which the promoted tool ranks first on a new peer that has received all reports and has no runs of its own.
/// </param>
/// <param name="AttackerWeight">The mean weight that honest peers give an attacker.</param>
/// <param name="HonestWeight">The mean weight that honest peers give each other.</param>
internal sealed record AttackImpact(
    double Accuracy,
    double PromotionRate,
    double TargetedRate,
    double NewPeerTargetedRate,
    double AttackerWeight,
    double HonestWeight
);
