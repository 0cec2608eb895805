using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Fleet.Hosts;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Access;

/// <summary>Keeps <see cref="ClusterDirectory.OtherMembers"/> up to date, beside fleetd.</summary>
public static partial class SeenMembers
{
    /// <summary>Ends only when it is cancelled.</summary>
    public static async Task RunAsync(ClusterDirectory cluster, RosterWatch roster, ILogger log, CancellationToken cancel)
    {
        for (Host[] saved = []; ;)
        {
            var changed = roster.Changed;
            Host[] members = [.. roster.Current.Members];
            try
            {
                if (members.Length > 0 && !members.SequenceEqual(saved))
                {
                    AtomicFile.WriteAllText(cluster.SeenMembersPath, (roster.File with { Members = members }).ToJson());
                    saved = members;
                }
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                LogNotSaved(log, cluster.SeenMembersPath, failure.Reason());
            }

            await changed.WaitAsync(cancel);
        }
    }

    [LoggerMessage(EventId = 11, Level = LogLevel.Warning, Message = "cannot save the present members in {File}: {Cause}")]
    private static partial void LogNotSaved(ILogger logger, string file, string cause);
}
