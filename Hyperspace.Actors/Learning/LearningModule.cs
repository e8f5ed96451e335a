using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Skills;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Search;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Learning;

/// <summary>Adds lessons, runs and skills to a peer.</summary>
public sealed class LearningModule : PeerModule
{
    internal override IEnumerable<RecordKind> RecordKinds => [TaskTypeRecords.Kind];

    internal override void AddServices(IServiceCollection services)
    {
        services.AddLessons();
        services.AddSingleton<SkillLibrary>();
        services.AddSingleton<SkillService>();
    }

    internal override void AddActors(AkkaConfigurationBuilder builder) =>
        builder.WithActors((_, _, resolver) => StartSearch(resolver)).WithLearning().WithSkills();

    // The search follows the catalog from the start, so that embeddings are computed and erased without a query.
    private static void StartSearch(IDependencyResolver resolver)
    {
        if (resolver.GetService<VectorStore>() is not null)
        {
            resolver.GetService<RecallSearch>();
        }
    }
}
