using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Supervision;
using Coreutil.Supervisor.Units;

namespace Coreutil.Tests.Supervisor.Supervision;

public sealed class UnitMemoriesTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private readonly PassiveUnit _unit = new(new UnitDefinition { Name = "a.target" }, TimeProvider.System, isActive: true);
    private readonly List<string> _log = [];
    private readonly UnitMemories _memories;

    public UnitMemoriesTests() => _memories = Create("one");

    private string Path => System.IO.Path.Combine(_directory, "a.target.json");

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void Saved_states_are_valid_only_in_the_same_boot()
    {
        Assert.True(TryWrite());

        Assert.Equal([("a.target", true)], Create("one").ReadAll().Select(unit => (unit.Name, unit.Memory!.IsActive)));
        Assert.Empty(Create("two").ReadAll());
        Assert.False(File.Exists(Path));
        Assert.Empty(_log);
    }

    // A crash or a user has left an incomplete file.
    [Fact]
    public void An_unreadable_file_is_logged_and_deleted()
    {
        File.WriteAllText(Path, "{\"Boot\":\"one\",\"Unit\":{\"Na");

        Assert.Equal([("a.target", null)], _memories.ReadAll());
        Assert.StartsWith($"cannot read the state in {Path}: ", Assert.Single(_log), StringComparison.Ordinal);
        Assert.False(File.Exists(Path));
    }

    [Fact]
    public void A_state_that_could_not_be_written_is_written_at_the_next_attempt()
    {
        Directory.CreateDirectory(System.IO.Path.Combine(Path, "in the way"));
        Assert.False(TryWrite());
        Assert.False(_memories.TryWrite());
        Directory.Delete(Path, recursive: true);

        _memories.NoteUnsaved();
        Assert.True(_memories.TryWrite());

        Assert.True(File.Exists(Path));
        Assert.Equal(2, _log.Count);
    }

    // This also applies to files of an earlier supervisor.
    [Fact]
    public void The_file_of_a_unit_without_a_state_is_deleted()
    {
        TryWrite();
        var next = new UnitMemories(_directory, "one", _ => null, _log.Add);
        next.ReadAll();

        next.Note([_unit]);
        next.TryWrite();

        Assert.False(File.Exists(Path));
    }

    private bool TryWrite()
    {
        _memories.Note([_unit]);
        return _memories.TryWrite();
    }

    private UnitMemories Create(string boot) => new(_directory, boot, unit => unit.Remember(), _log.Add);
}
