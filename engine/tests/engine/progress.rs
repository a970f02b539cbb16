use datafusion_distributed::TaskKey;
use firesteel_engine::driver::progress::{ProgressBoard, TEXT_BYTES_MAX, TEXTS_BYTES_IN_ALL, summary};
use firesteel_engine::driver::stages::StageShape;
use firesteel_proto::v1::{StageProgress, TaskState};

fn shape(tasks: usize) -> StageShape {
    StageShape { id: 1, tasks, description: "scan".into(), steps: vec![], inputs: vec![] }
}

#[test]
fn old_jobs_give_up_their_tasks_but_not_their_numbers() {
    let board = ProgressBoard::default();
    let text = "x".repeat(TEXT_BYTES_MAX + 1);
    for job in 0..40 {
        board.add_job(job, &text);
        board.stages_planned(job, "plan", &[shape(1000)], 0);
        for task_number in 0..1000 {
            let key = TaskKey { query_id: uuid::Uuid::nil(), stage_id: 1, task_number };
            board.task_changed(job, key, TaskState::Running, Some(1));
        }
        if job < 39 {
            board.job_ended(job, 1, None);
        }
    }
    let picture = board.picture();
    let told: Vec<usize> = picture.jobs.iter().map(|job| job.stages[0].tasks.len()).collect();
    assert!(told[..10].iter().all(|n| *n == 0) && told[10..].iter().all(|n| *n == 1000), "{told:?}");
    assert!(picture.jobs[..39].iter().all(|job| job.stages[0].succeeded == 1000));
    assert_eq!(picture.jobs[39].stages[0].running, 1000);
    let texts: usize = picture.jobs.iter().map(|job| job.statement.len()).sum();
    assert!(texts <= TEXTS_BYTES_IN_ALL && picture.jobs[39].statement.len() == TEXT_BYTES_MAX);
    assert!(picture.jobs[0].statement.is_empty() && !picture.jobs[0].description.is_empty());
}

#[test]
fn the_bytes_of_every_run_count_once() {
    let board = ProgressBoard::default();
    board.add_job(0, "q");
    for (restarts, total) in [(0, 7), (1, 14)] {
        board.stages_planned(0, "plan", &[shape(1)], restarts);
        board.stage_changed(0, StageProgress { id: 1, output_bytes: 7, ..Default::default() });
        assert_eq!(board.picture().shuffle_bytes, total);
    }
    (0..2).for_each(|_| board.job_ended(0, 1, None));
    (1..2000).for_each(|job| board.add_job(job, "later"));
    assert_eq!(board.picture().shuffle_bytes, 14);
}

#[test]
fn summaries_fold_white_space() {
    assert_eq!(summary("SELECT  a -- why\n  FROM t", 80), "SELECT a FROM t");
    assert_eq!(summary("SELECT aaaaaaaaaa", 10), "SELECT aa…");
}
