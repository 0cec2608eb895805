using Coreutil.Confd;
using Coreutil.Confd.Settings;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>A confd that runs until it is disposed, with one resource whose file <c>out</c> lists the values of its keys.</summary>
internal sealed class RunningConfd : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly ConfdProcessor _processor;

    public RunningConfd(Workshop workshop, ConfdSettings settings, TimeProvider? time = null)
    {
        _processor = new ConfdProcessor(settings, workshop, time ?? TimeProvider.System);
        ExitCode = _processor.RunAsync(_stopping.Token);
    }

    public Task<int> ExitCode { get; }

    /// <summary>Writes the resource, which also renders without keys, and the text "good" to its file.</summary>
    public static void Prepare(Workshop workshop, params string[] keys)
    {
        string list = string.Join(", ", keys.Select(key => $"'{key}'"));
        File.WriteAllText(workshop["out"], "good");
        File.WriteAllText(workshop["templates/out.tmpl"], "{{range getvs `/app/*`}}{{.}}{{end}}");
        File.WriteAllText(
            workshop["conf.d/out.toml"], $"[template]\nsrc = 'out.tmpl'\ndest = '{workshop["out"]}'\nkeys = [{list}]\noptional = true\n");
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await ExitCode.Soon();
        _processor.Dispose();
        _stopping.Dispose();
    }
}
