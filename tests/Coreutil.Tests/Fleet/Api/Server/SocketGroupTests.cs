using System.Net.Sockets;
using Coreutil.Core.Files;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Settings;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Api.Server;

// fleetd(8), socket_group.
public sealed class SocketGroupTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("group").FullName;

    private string Socket => Path.Combine(_directory, "fleet.sock");

    private string Rights => $"{FileStatus.Of(Socket)?.Group} {Convert.ToString((int)File.GetUnixFileMode(Socket), 8)}";

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("", "4711 660")]
    [InlineData("?mode=0620", "4711 620")]
    [InlineData("?mode=0660&group=4712", "4712 660")]
    public async Task The_group_gets_the_sockets_that_name_no_group(string options, string rights)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root may give a file to any group");

        await using var server = await StartAsync(new() { Listen = [new($"unix://{Socket}{options}")], SocketGroup = "4711" });

        Assert.Equal(rights, Rights);
    }

    [Theory]
    [InlineData("4711", "4711 660")]
    [InlineData(null, "0 600")]
    public async Task The_group_gets_the_socket_of_the_service_manager(string? group, string rights)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root may give a file to any group");
        using var passed = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        passed.Bind(new UnixDomainSocketEndPoint(Socket));
        passed.Listen();
        File.SetUnixFileMode(Socket, UnixFileMode.UserRead | UnixFileMode.UserWrite);

        await using var server = await StartAsync(new() { ListenDescriptors = [((int)passed.Handle, "")], SocketGroup = group });

        Assert.Equal(rights, Rights);
    }

    // setup names /var/run/fleet.sock, and fleet.socket has /run/fleet.sock.
    [Fact]
    public async Task The_socket_of_the_service_manager_serves_an_address_of_its_file_unless_that_has_options()
    {
        using var passed = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        passed.Bind(new UnixDomainSocketEndPoint(Socket));
        passed.Listen();
        string link = File.CreateSymbolicLink($"{Socket}2", Socket).FullName;
        var config = new FleetConfig { ListenDescriptors = [((int)passed.Handle, "")], Listen = [new($"unix://{link}")] };

        await using var server = await StartAsync(config);

        Assert.Null(server.TrySetRights());
        await Assert.ThrowsAsync<FleetStartException>(() => StartAsync(config with { Listen = [new($"unix://{link}?readonly=true")] }));
    }

    [Fact]
    public async Task An_unknown_group_is_named_and_no_other_group_gets_its_rights()
    {
        var config = new FleetConfig { Listen = [new($"unix://{Socket}")], SocketGroup = "no-such-group" };

        await using var server = await StartAsync(config);
        File.SetUnixFileMode(Socket, UnixFileMode.UserRead | UnixFileMode.UserWrite);

        Assert.Contains("the group no-such-group, which is not in /etc/group", server.TrySetRights(), StringComparison.Ordinal);
        Assert.EndsWith(" 600", Rights, StringComparison.Ordinal);
    }

    [Fact]
    public void A_reload_with_another_group_opens_new_sockets() =>
        Assert.False(FleetApiServer.IsSame(new() { SocketGroup = "ops" }, new()));

    private static Task<FleetApiServer> StartAsync(FleetConfig config) =>
        FleetApiServer.StartAsync(config, _ => Task.CompletedTask, NullLogger.Instance, TestContext.Current.CancellationToken);
}
