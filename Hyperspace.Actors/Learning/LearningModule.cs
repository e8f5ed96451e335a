using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Skills;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Search;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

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
        builder.WithActors((_, _, resolver) => StartSearch(resolver)).WithLearning().WithSkills().WithActors((_, _, resolver) => SweepVectors(resolver));

    // The search follows the catalog from the start, so that embeddings are computed and erased without a query.
    private static void StartSearch(IDependencyResolver resolver)
    {
        if (resolver.GetService<VectorStore>() is not null)
        {
            resolver.GetService<RecallSearch>();
        }
    }

    private static void SweepVectors(IDependencyResolver resolver)
    {
        if (resolver.GetService<VectorStore>() is not { ExpectsSearches: true } vectors)
        {
            return;
        }

        var lessons = resolver.GetService<LessonProjection>();
        var runs = resolver.GetService<RunEntries>();
        Task.Run(SweepAsync).LogFailure(resolver.GetService<ILogger<VectorStore>>(), "erase unused embeddings");

        async Task SweepAsync()
        {
            if (await lessons.WaitForRecordsAsync().ConfigureAwait(false))
            {
                vectors.Sweep(VectorKind.Lesson);
            }

            // The runs are loaded on demand, and sweep their vectors when they are.
            await runs.UpdateAsync().ConfigureAwait(false);
        }
    }
}
