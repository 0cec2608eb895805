using Coreutil.Supervisor.Units;

namespace Coreutil.Supervisor.Supervision;

/// <summary>
/// Ends a step of the loop in which units keep starting each other, as two do that name each other in <c>OnFailure=</c> and fail at once.
/// That step would never end, so no other unit would be supervised, and no client could stop the two. Their jobs go on in the next step.
/// </summary>
/// <param name="post">Adds a step to the loop.</param>
internal sealed class CycleBrake(TimeProvider time, Action<Action> post)
{
    private const int MostJobsOfOneUnit = 20;

    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    // The timer's step has no work of its own, because jobs begin after each step.
    private readonly OneShotTimer _nextStep = new(time, post, onDue: () => { });
    private readonly Dictionary<SupervisedUnit, int> _endedJobs = [];

    /// <summary>No further job may begin in this step.</summary>
    public bool IsOn { get; private set; }

    public void CountEndedJob(SupervisedUnit unit)
    {
        int count = _endedJobs.GetValueOrDefault(unit) + 1;
        _endedJobs[unit] = count;
        IsOn |= count >= MostJobsOfOneUnit;
    }

    /// <summary>Lets jobs begin again, and makes sure that another step follows if some had to wait.</summary>
    public void EndStep()
    {
        if (IsOn)
        {
            _nextStep.Arm(time.GetUtcNow() + _pause);
        }

        IsOn = false;
        _endedJobs.Clear();
    }
}
