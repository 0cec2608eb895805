using Coreutil.Core.Files;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Import;

/// <summary>
/// Makes a new data directory from the v2 store of upstream etcd. The result has no members, so it starts like a backup, with
/// <c>--force-new-cluster</c>.
/// </summary>
public static class DataDirectoryImport
{
    /// <param name="walDirectory">Empty: the log is inside <paramref name="source"/>.</param>
    /// <param name="now">Only the report uses the time. The keys keep their deadlines.</param>
    /// <exception cref="EtcdStartException">The source cannot be imported. The message says why.</exception>
    public static ImportReport Run(string source, string walDirectory, string target, DateTimeOffset now)
    {
        try
        {
            CheckTarget(source, target);
            var (view, position, version, warnings) = UpstreamMember.Read(source, walDirectory);
            var counts = new KeyCounts(view.Keys, now);
            if (counts.LongestKey > new EtcdConfig().MaximumKeyBytes)
            {
                warnings = warnings.Add($"a key has {counts.LongestKey} bytes, so requests for it need a higher --max-key-bytes");
            }

            var snapshot = new StoreSnapshot(position, view with { Cluster = StoreNode.Root }, History: []);
            NewDataDirectory.Write(target, walDirectory: "", snapshot, MemberIdentity.Random() + MemberIdentity.OfBackup);
            bool isEnabled = view.Auth.Find(["2", "enabled"])?.Value == "true";
            return new ImportReport(version.ToString(2), view.Index, counts, CountOf("users"), CountOf("roles"), isEnabled, warnings);

            int CountOf(string kind) => view.Auth.Find(["2", kind])?.Children?.Count ?? 0;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new EtcdStartException($"cannot import {source}: {failure.Reason()}", failure);
        }
    }

    private static void CheckTarget(string source, string target)
    {
        if (WithSlash(target).StartsWith(WithSlash(source), StringComparison.Ordinal))
        {
            throw new IOException($"{target} is part of the source, which must stay unchanged: name a new directory outside it");
        }

        NewDataDirectory.DemandEmpty(target);

        static string WithSlash(string path) => Path.GetFullPath(path).TrimEnd('/') + "/";
    }
}
