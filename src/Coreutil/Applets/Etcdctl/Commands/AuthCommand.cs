using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Net;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

internal static class AuthCommand
{
    private const string Guest = "guest";

    public static Command Create(EtcdctlSession session) => new("auth", "overall auth controls")
    {
        Create(session, "enable", "Authentication Enabled"),
        Create(session, "disable", "Authentication Disabled"),
    };

    private static Command Create(EtcdctlSession session, string name, string done)
    {
        bool enables = name == "enable";
        return session.DefineOnClient(
            new(name, $"{name} auth access controls"),
            usage: " ",
            (_, words) => EtcdctlSession.NoWords(words),
            async (parsed, client, _, limit) =>
            {
                var auth = await session.OpenAuthAsync(parsed, client, limit);
                await (enables ? auth.EnableAsync(limit) : auth.DisableAsync(limit));
                session.Answer(parsed, done + "\n", writer => writer.WriteBoolean("enabled"u8, enables));
                if (enables && await FindWarningAsync(session.Context, client, limit) is { } warning)
                {
                    session.Context.Error.WriteLine($"etcdctl: warning: {warning}");
                }
            });
    }

    /// <summary>A script for a store of etcd 2 gets the exact output of upstream etcdctl. The member logs a warning in each case.</summary>
    private static async Task<string?> FindWarningAsync(AppletContext context, EtcdctlClient client, CancellationToken cancel)
    {
        try
        {
            bool mayWarn = context.ErrorTerminal is not null || await IsEtcd3Async(client.Http, cancel);
            return mayWarn && await HasGuestsAsync(client, cancel)
                ? "clients without a login keep the rights of the role guest: to refuse them, run 'etcdctl -u root role remove guest'"
                : null;
        }
        catch (Exception failure) when (failure is EtcdUnavailableException or EtcdProtocolException or OperationCanceledException)
        {
            return "cannot check the rights of clients without a login: see 'etcdctl -u root role get guest'";
        }
    }

    private static async Task<bool> IsEtcd3Async(EtcdHttpClient http, CancellationToken cancel)
    {
        var version = await http.SendAsync(new(HttpMethod.Get, "/version"), cancel);
        return version.Body.AsSpan().IndexOf("\"etcdserver\":\"3."u8) >= 0;
    }

    /// <summary>Only root may read the role now. A client without a login is a guest itself, so it tries a read.</summary>
    private static async Task<bool> HasGuestsAsync(EtcdctlClient client, CancellationToken cancel)
    {
        try
        {
            if (client.Http.HasUser || client.Http.Endpoints.All(UnixUrl.Is))
            {
                var auth = await client.AuthAsync(cancel);
                return await auth.RoleAsync(Guest, cancel) is not { Read.IsEmpty: true, Write.IsEmpty: true };
            }

            await client.Keys.GetAsync($"/{Guest}", new(), cancel);
            return true;
        }
        catch (Exception refused) when (refused is EtcdException or EtcdApiException)
        {
            return refused is EtcdException { Error.Code: EtcdErrorCode.KeyNotFound };
        }
    }
}
