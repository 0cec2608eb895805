using System.Net.Security;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Http;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Coreutil.Tests.Cluster.Join;

// A worker asks a member, whose fleetd is a stand-in with one answer.
public sealed class MemberCallsTests : PreparedMember
{
    [Theory]
    [InlineData(200, "eMoving\n", "the removal is not complete")]
    [InlineData(404, "", "no member has confirmed.*needs release 0.4.0")]
    [InlineData(503, "no quorum", "no member has confirmed.*no quorum")]
    [InlineData(409, "never", "^node: 127.0.0.1 refuses: never")]
    public async Task A_machine_has_not_left_until_a_member_confirms_it(int status, string body, string reason)
    {
        await StartAsync();
        await AddWorkerAsync();
        await using var fleetd = await ServeAsync(status, body);

        var run = await ProgramRun.OfAsync($"node leave --data-dir {Etcd.Root}/w");

        Assert.Matches(reason, run.Error);
        Assert.Equal((1, Stage.Settled), (run.Code, FilesOf("w").Stage));
    }

    [Theory]
    [InlineData(503, true)]
    [InlineData(409, false)]
    public async Task A_machine_that_registers_itself_moves_despite_an_outage_but_not_despite_a_refusal(int status, bool moves)
    {
        await StartAsync();
        await AddWorkerAsync();
        await using var fleetd = await ServeAsync(status);

        var move = AddressMove.AskAsync(FilesOf("w"), MachineNamed("w"), daemonsRun: true, tellsItself: true, Cancel);

        Assert.Equal(moves ? null : typeof(JoinException), (await Record.ExceptionAsync(() => move))?.GetType());
    }

    [Fact]
    public async Task A_machine_is_no_copy_of_its_own_daemon_or_of_a_stranger_at_its_old_address()
    {
        FilesOf("b").Prepare(Member, "b", Prefix);
        await using var fleetd = await ServeAsync(200);

        Assert.Null(await Record.ExceptionAsync(() => MoveAsync(Files, daemonsRun: true)));
        Assert.Null(await Record.ExceptionAsync(() => MoveAsync(FilesOf("b"), daemonsRun: false)));

        Task MoveAsync(ClusterDirectory files, bool daemonsRun) =>
            AddressMove.AskAsync(files, MachineNamed("moved"), daemonsRun, tellsItself: true, Cancel);
    }

    private Task<HttpServer> ServeAsync(int status, string body = "")
    {
        var certificate = ClusterCertificates.Read(File.ReadAllText(Files.Tls.CertificateFile));
        var tls = new TlsHandshakeCallbackOptions
        {
            OnConnection = _ => ValueTask.FromResult(new SslServerAuthenticationOptions { ServerCertificate = certificate }),
        };
        return HttpServer.StartAsync(
            kestrel => kestrel.Listen(Member.Address, Member.ApiPort, listen => listen.UseHttps(tls)), AnswerAsync, Cancel);

        Task AnswerAsync(HttpContext http)
        {
            http.Response.StatusCode = status;
            return http.Response.WriteAsync(body, http.RequestAborted);
        }
    }
}
