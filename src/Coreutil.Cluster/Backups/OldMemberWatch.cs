using System.Text.Json;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Backups;

/// <summary>Looks for the members of the old cluster after a restore, beside fleetd, until their machines have joined again.</summary>
public sealed partial class OldMemberWatch(ClusterPlace place, ILogger log, TimeProvider time)
{
    /// <summary>An old quorum needs about this long from its start to its first unit.</summary>
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _warningPeriod = TimeSpan.FromMinutes(1);

    private readonly OldMembers _old = new(place.Files);
    private readonly Dictionary<string, long> _warned = new(StringComparer.Ordinal);
    private OldMember[] _untold = [];

    /// <summary>Ends only when it is cancelled.</summary>
    public async Task RunAsync(CancellationToken cancel)
    {
        while (Directory.Exists(_old.Location))
        {
            try
            {
                await LookAsync(cancel);
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or TlsFilesException or JsonException)
            {
                Warn($"cannot look for the members of the old cluster: {failure.Reason()}");
            }

            await Task.Delay(_period, time, cancel);
        }

        await Task.Delay(Timeout.InfiniteTimeSpan, time, cancel);
    }

    private async Task LookAsync(CancellationToken cancel)
    {
        var answers = (await _old.DismissAsync(cancel)).Where(asked => asked.Answer != OldAnswer.None).ToArray();
        string[] present = answers.Length == 0 ? [] : await ListPresentAsync(cancel);
        var isBack = answers.ToLookup(asked => asked.Answer != OldAnswer.Yes && present.Contains(asked.Member.PeerUrl));

        // A member that is just ending fails one call too, so only a second failure in a row counts.
        foreach (var (member, answer) in isBack[false].Where(asked => asked.Answer == OldAnswer.Yes || _untold.Contains(asked.Member)))
        {
            Warn(OldMembers.Describe(member, answer)!);
        }

        _untold = [.. answers.Where(asked => asked.Answer != OldAnswer.Yes).Select(asked => asked.Member)];

        if (isBack[true].Any())
        {
            _old.Write(_old.Read().Except(isBack[true].Select(asked => asked.Member)));
        }
    }

    /// <summary>Returns the peer URLs of started members. A machine that is only invited may still run its old member.</summary>
    private async Task<string[]> ListPresentAsync(CancellationToken cancel)
    {
        try
        {
            using var http = new EtcdHttpClient(new() { Endpoints = [place.StoreSocket] });
            var members = await new MembersApi(http).ListAsync(cancel);
            return [.. members.Where(member => member.Name.Length > 0).SelectMany(member => member.PeerUrls)];
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            return [];
        }
    }

    private void Warn(string warning)
    {
        if (!_warned.TryGetValue(warning, out long stamp) || time.GetElapsedTime(stamp) >= _warningPeriod)
        {
            _warned[warning] = time.GetTimestamp();
            LogWarning(log, warning);
        }
    }

    [LoggerMessage(EventId = 9, Level = LogLevel.Warning, Message = "{Warning}")]
    private static partial void LogWarning(ILogger logger, string warning);
}
