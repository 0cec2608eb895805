using System.Diagnostics;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Settings;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Inspection;

/// <summary>One unit, whose program is a waiting shell, and a fake Docker with its container.</summary>
internal sealed class WorkloadBench : IAsyncDisposable
{
    public const string Unit = "a.service";
    public const string ContainerId = "c0ffee";
    public const string InContainer = "/bin/docker run --name app image";
    private FleetApiServer? _docker;
    private Process? _program;

    public WorkloadBench()
    {
        Containers = new(DockerSocket, Machine.Time, Machine.Log);
        Workloads = new(Machine.Manager, Machine.Units, Containers);
    }

    public static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public string Root { get; } = Directory.CreateTempSubdirectory("work").FullName;

    public Uri DockerSocket => new($"unix://{Root}/docker.sock");

    public FakeMachine Machine { get; } = new();

    public MachineContainers Containers { get; }

    public Workloads Workloads { get; }

    public int Pid => _program!.Id;

    /// <param name="name">The name of the process. Its environment has <c>BOTH</c> and <c>NOTIFY_SOCKET</c>.</param>
    public async Task StartAsync(string command = "/bin/app", string name = "app")
    {
        string program = File.CreateSymbolicLink($"{Root}/{name}", "/bin/sh").FullName;
        var start = new ProcessStartInfo(program, ["-c", "echo; read line"]) { RedirectStandardInput = true };
        start.RedirectStandardOutput = true;
        start.Environment.Clear();
        start.Environment["BOTH"] = "of=process";
        start.Environment["NOTIFY_SOCKET"] = $"{Root}/notify";
        _program = Process.Start(start)!;
        await _program.StandardOutput.ReadLineAsync(Cancel).Soon();
        Machine.Manager.ProcessIds = [Pid];
        Machine.Units.Set(Unit, Machine.Units.Recognise(Unit, $"[Service]\nExecStart={command}\n") with { IsLaunched = true });
    }

    /// <param name="pid">The process of the container, or 0 if that does not run.</param>
    public async Task StartDockerAsync(int pid)
    {
        _docker = await FleetApiServer.StartAsync(new FleetConfig { Listen = [DockerSocket] }, AnswerAsync, Machine.Log, Cancel);

        Task AnswerAsync(HttpContext http)
        {
            http.Response.ContentType = "application/json";
            return http.Response.WriteAsync($$"""{ "Id": "{{ContainerId}}", "State": { "Pid": {{pid}} } }""");
        }
    }

    public async ValueTask DisposeAsync()
    {
        _program?.Kill();
        _program?.Dispose();
        Containers.Dispose();
        await (_docker?.DisposeAsync() ?? default);
        await Machine.DisposeAsync();
        Directory.Delete(Root, recursive: true);
    }
}
