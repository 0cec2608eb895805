using System.Text;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Migrations;

/// <summary>Takes over the <see cref="AdminConfig"/> of release 0.1.0, which kept it in the key <c>/_etcd/config</c>.</summary>
internal static class AdminConfigKey
{
    /// <summary>
    /// Returns the command that stores these settings in the cluster space, or null if there are none. A key that was written later does
    /// not count, because any client may have written it.
    /// </summary>
    /// <param name="format2Index">The last index that release 0.1.0 has written.</param>
    public static StoreCommand? FindMigration(StoreView view, ulong format2Index, DateTimeOffset now)
    {
        if (AdminConfig.IsSet(view)
            || view.Keys.Find(["_etcd", "config"]) is not { Value: { } stored } key
            || key.ModifiedIndex > format2Index)
        {
            return null;
        }

        var settings = AdminConfig.Default.With(Encoding.UTF8.GetBytes(stored)) ?? AdminConfig.Default;
        // Create, so that a slower member does not replace settings that were changed in the meantime.
        return settings.ToCommand(now) with { Action = StoreAction.Create };
    }
}
