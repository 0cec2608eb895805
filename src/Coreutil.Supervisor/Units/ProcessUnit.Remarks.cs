using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Units;

public abstract partial class ProcessUnit
{
    private const int MostRemarks = 20;

    private readonly HashSet<string> _remarks = new(StringComparer.Ordinal);
    private string? _remarkedInvocation;

    /// <summary>Each command reads the environment files again, but the journal gets a remark only once for each start.</summary>
    private void RemarkOnce(string remark)
    {
        if (_remarkedInvocation != _invocation)
        {
            _remarkedInvocation = _invocation;
            _remarks.Clear();
        }

        if (_remarks.Count <= MostRemarks && _remarks.Add(remark))
        {
            Report(_remarks.Count > MostRemarks ? "The environment files have more such lines" : remark, Priorities.Warning);
        }
    }
}
