using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

internal static class GetCommand
{
    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("<key>");
        var sort = new Option<bool>("--sort") { Description = "returns result in sorted order" };
        var quorum = new Option<bool>("--quorum", "-q") { Description = "require quorum for get request" };
        var command = new Command("get", "retrieve the value of a key") { words, sort, quorum };
        return session.OnKeys(command, async (parsed, keys, cancel) =>
        {
            var options = new GetOptions(IsSorted: parsed.GetValue(sort), IsQuorum: parsed.GetValue(quorum), NeedsTtl: true);
            var found = await ReadAsync(keys, session.Context, EtcdctlSession.Key(parsed.GetRequiredValue(words)), options, cancel);
            if (found.Node.IsDirectory)
            {
                throw EtcdctlFailure.BadArguments($"{found.Node.Key}: is a directory");
            }

            session.Printer(parsed).DemandFormat().Print(found);
        });
    }

    private static async Task<KeyResponse> ReadAsync(
        IKeysApi keys, AppletContext context, string key, GetOptions options, CancellationToken cancel)
    {
        try
        {
            return await keys.GetAsync(key, options, cancel);
        }
        catch (EtcdException missing) when (missing.Error.Code == EtcdErrorCode.KeyNotFound && context.ErrorTerminal is not null)
        {
            if (await MayBeOfV3Async(keys, context, key, cancel))
            {
                string hint = ShellWord.InSentence(ShellWord.Line("etcdctl3 get", [key]));
                context.Error.WriteLine($"etcdctl: this get of etcdctl 2 reads /{key}: for the key of a put, run {hint}");
            }

            throw;
        }
    }

    /// <summary>A put stores a key without a leading slash as it is. The v2 API shows such keys below /_v3.</summary>
    private static async Task<bool> MayBeOfV3Async(IKeysApi keys, AppletContext context, string key, CancellationToken cancel)
    {
        try
        {
            bool expectsV3 = ApiVersions.Parse(context.Variable("ETCDCTL_API") ?? "") == ApiVersion.V3;
            return !key.StartsWith('/')
                && (expectsV3 || await keys.GetAsync($"/_v3/{key}", new(), cancel) is { Node.IsDirectory: false });
        }
        catch (Exception failure) when (failure is EtcdException or EtcdUnavailableException or EtcdProtocolException)
        {
            return false;
        }
    }
}
